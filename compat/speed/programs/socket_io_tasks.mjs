// Socket.IO with the adapter that the argument names. An operation is a broadcast from one server to a room, which
// reaches a client of a second server.

import { once } from "node:events";
import { createServer } from "node:http";
import { createAdapter } from "@socket.io/redis-adapter";
import { createAdapter as createStreamsAdapter } from "@socket.io/redis-streams-adapter";
import { Redis } from "ioredis";
import { Server } from "socket.io";
import { io } from "socket.io-client";
import { arrived, serveTurns } from "./turns.mjs";

/** @type {Record<string, (url: string, name: string) => Function>} */
const adapters = {
  channels: (url, name) => createAdapter(new Redis(url), new Redis(url), { key: name }),
  streams: (url, name) => createStreamsAdapter(new Redis(url), { streamName: name, channelPrefix: name }),
};

await serveTurns(async (url, name) => {
  const start = () => new Server(createServer(), { adapter: adapters[process.argv[2]](url, name) });
  const [sender, receiver] = [start(), start()];
  receiver.on("connection", (socket) => socket.join("room"));
  await once(receiver.httpServer.listen(0, "127.0.0.1"), "listening");
  const client = io(`http://127.0.0.1:${receiver.httpServer.address().port}`, { transports: ["websocket"] });
  client.on("news", arrived);
  // The adapters do not report when they have subscribed.
  const probes = setInterval(() => sender.to("room").emit("probe"), 20);
  await once(client, "probe");
  clearInterval(probes);
  return (id) => sender.to("room").emit("news", id);
});
