// ioredis as a restricted user over TLS, in plain, cluster and Sentinel mode.

import { readFileSync } from "node:fs";
import { Redis, Cluster } from "ioredis";
import { feature, name, nodes, sleep, writeThroughAFailover } from "./protocol.mjs";

const { ARAKOON_USER: username, ARAKOON_PASSWORD: password, ARAKOON_KEY: key } = process.env;
const tls = { ca: readFileSync(process.env.ARAKOON_CA) };
const secure = { username, password, tls, connectTimeout: 2000 };

// ioredis reports each failed connection attempt as an event. Failed commands are counted instead.
const quiet = (client) => client.on("error", () => {});

// A plain client knows only one node, so after an error the application must try the next one.
function plain() {
  const clients = nodes.map((node) => quiet(new Redis({ ...node, ...secure, maxRetriesPerRequest: 0 })));
  const call = (...words) =>
    clients[0].call(...words).catch((error) => {
      clients.push(clients.shift());
      throw error;
    });
  return { call, disconnect: () => clients.forEach((client) => client.disconnect()) };
}

const cluster = () =>
  quiet(new Cluster(nodes, { redisOptions: secure, clusterRetryStrategy: () => 50, slotsRefreshTimeout: 5000 }));

const sentinel = () =>
  quiet(
    new Redis({
      sentinels: nodes,
      name,
      ...secure,
      sentinelUsername: username,
      sentinelPassword: password,
      sentinelTLS: tls,
      enableTLSForSentinelMode: true,
      sentinelRetryStrategy: () => 50,
      retryStrategy: () => 50,
      reconnectOnError: (error) => /^(MOVED|CLUSTERDOWN|TRYAGAIN)/.test(error.message),
    }),
  );

const client = { plain, cluster, sentinel }[process.argv[2]]();

await writeThroughAFailover(
  // The pause leaves processor time for the nodes and the other clients.
  (_, token) => sleep(5).then(() => client.call("append", key, token)),
  () => client.call("get", key),
);
await feature("a forbidden key is refused", async () => {
  const reply = await client.call("append", process.env.ARAKOON_FORBIDDEN_KEY, "x").catch((error) => error.message);
  if (!String(reply).startsWith("NOPERM")) throw new Error(`the reply was ${reply}`);
});
client.disconnect();
