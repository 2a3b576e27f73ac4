// express-session with connect-redis. A unit is a request that reads and changes the session of one of 50 visitors.

import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, get } from "node:http";
import { text } from "node:stream/consumers";
import { RedisStore } from "connect-redis";
import session from "express-session";
import { createClient } from "redis";
import { concurrently, measure, url } from "./phases.mjs";

const store = new RedisStore({ client: await createClient({ url }).connect() });
const sessions = session({ store, secret: "bench", resave: false, saveUninitialized: false });
const site = createServer((request, response) =>
  sessions(request, response, () => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.end(String(request.session.visits));
  }),
);
await once(site.listen(0, "127.0.0.1"), "listening");
const visitors = Array.from({ length: 50 }, () => ({ cookie: "", visits: 0 }));

/** @param {number} number */
async function visit(number) {
  const visitor = visitors[number];
  const request = get({ host: "127.0.0.1", port: site.address().port, headers: { cookie: visitor.cookie } });
  const [response] = await once(request, "response");
  visitor.cookie = response.headers["set-cookie"]?.[0].split(";")[0] ?? visitor.cookie;
  assert.equal(await text(response), String(++visitor.visits));
}

await measure(
  (count) => concurrently(visitors.length, count, visit),
  async (total) => {
    const visits = (await store.all()).reduce((sum, stored) => sum + stored.visits, 0);
    assert.equal(visits, total);
  },
);
