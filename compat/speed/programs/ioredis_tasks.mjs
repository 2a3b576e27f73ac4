// ioredis. An operation is a transaction that saves a change and announces it to a subscriber.

import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { arrived, serveTurns } from "./turns.mjs";

const orders = 10_000;

await serveTurns(async (url, name) => {
  const [redis, subscriber] = [new Redis(url), new Redis(url)];
  subscriber.on("message", (_, id) => arrived(Number(id)));
  await subscriber.subscribe(name);
  return async (id) => {
    const key = `${name}:${id % orders}`;
    const replies = await redis.multi().hset(key, { state: "paid", change: id }).publish(name, id).exec();
    for (const [error] of replies) assert.ifError(error);
  };
});
