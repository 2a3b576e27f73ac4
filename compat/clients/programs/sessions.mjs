// connect-redis: sessions of a site.

import { createServer } from "node:http";
import { RedisStore } from "connect-redis";
import session from "express-session";
import { createClient, createSentinel } from "redis";
import { failover, feature, same, url } from "./protocol.mjs";
import { nodeRedis } from "./sentinel.mjs";

const client = url ? createClient({ url }) : createSentinel(nodeRedis);
client.on("error", () => {});
await client.connect();
const store = new RedisStore({ client, ttl: 600 });
const sessions = session({ store, secret: "compat", resave: false, saveUninitialized: false });
const site = createServer((request, response) =>
  sessions(request, response, () => {
    request.session.visits = (request.session.visits ?? 0) + 1;
    response.end(String(request.session.visits));
  }),
);
await new Promise((done) => site.listen(0, "127.0.0.1", done));

let cookie = "";
async function visit() {
  const response = await fetch(`http://127.0.0.1:${site.address().port}`, { headers: { cookie } });
  cookie = response.headers.get("set-cookie")?.split(";")[0] ?? cookie;
  return response.text();
}

await feature("sessions", async () => {
  same([await visit(), await visit(), await visit()], ["1", "2", "3"]);
  same(await store.length(), 1);
});
let visits = 3;
const visitAgain = async () => same(await visit(), String(++visits));
await failover(visitAgain);
await feature("sessions after a failover", () => visitAgain().then(visitAgain));
process.exit();
