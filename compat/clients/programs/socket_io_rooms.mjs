// Socket.IO: two servers, of which one reaches the clients of the other.

import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { failover, feature, same, sleep } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const redis = () => new Redis(...ioredis()).on("error", () => {});

async function start(adapter) {
  const http = createServer();
  const server = new Server(http, { adapter });
  server.on("connection", (socket) => socket.join("room"));
  await new Promise((done) => http.listen(0, "127.0.0.1", done));
  const client = io(`http://127.0.0.1:${http.address().port}`, { transports: ["websocket"] });
  await new Promise((done) => client.on("connect", done));
  return { server, client };
}

// From one server to the client of the other.
async function arrives({ server }, { client }) {
  const heard = new Promise((done) => client.once("news", done));
  for (let tries = 0; tries < 100; tries++) {
    server.to("room").emit("news", 7);
    if (await Promise.race([heard, sleep(50)])) return;
  }
  throw new Error("nothing arrives");
}

// Sends a number once. It must be the next one that the other server's client receives.
async function arrivesOnce({ server }, { client }, number) {
  const heard = new Promise((done) => client.once("number", done));
  server.to("room").emit("number", number);
  same(await Promise.race([heard, sleep(30000)]), number);
}

const kinds = {
  // Both use the same channels if they are not told otherwise.
  "redis-adapter": () => createAdapter(redis(), redis(), { key: "classic" }),
  "redis-streams-adapter": () => createStreamsAdapter(redis()),
};
const pairs = {};
for (const [kind, adapter] of Object.entries(kinds)) {
  const [one, other] = (pairs[kind] = [await start(adapter()), await start(adapter())]);
  await feature(`${kind}: rooms`, async () => {
    await arrives(one, other);
    await arrives(other, one);
    same((await one.server.in("room").fetchSockets()).length, 2);
  });
}
await failover(async (number) => {
  for (const [one, other] of Object.values(pairs)) await arrivesOnce(one, other, number);
});
for (const [kind, [one, other]] of Object.entries(pairs)) {
  await feature(`${kind}: rooms after a failover`, async () => {
    await arrives(one, other);
    await arrives(other, one);
    same((await one.server.in("room").fetchSockets()).length, 2);
  });
}
process.exit();
