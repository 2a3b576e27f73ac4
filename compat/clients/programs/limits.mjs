// rate-limiter-flexible, and the store of express-rate-limit.

import { Redis } from "ioredis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { RedisStore } from "rate-limit-redis";
import { failover, feature, same } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const client = new Redis(...ioredis()).on("error", () => {});
const limiter = new RateLimiterRedis({ storeClient: client, points: 3, duration: 600 });
const store = new RedisStore({ sendCommand: (...words) => client.call(...words) });
store.init({ windowMs: 600_000 });

// Points that are left, or "refused".
const consume = () => limiter.consume("user").then((result) => result.remainingPoints, (refused) => (refused instanceof Error ? refused.message : "refused"));

await feature("limits", async () => {
  same([await consume(), await consume(), await consume(), await consume()], [2, 1, 0, "refused"]);
  same([(await store.increment("user")).totalHits, (await store.increment("user")).totalHits], [1, 2]);
});
const counter = new RateLimiterRedis({ storeClient: client, keyPrefix: "counter", points: 100_000, duration: 600 });
await failover(async (number) => {
  same((await counter.consume("user")).consumedPoints, number);
  same((await store.increment("counted")).totalHits, number);
});
await feature("limits after a failover", async () => {
  same(await consume(), "refused");
  same((await store.increment("user")).totalHits, 3);
});
process.exit();
