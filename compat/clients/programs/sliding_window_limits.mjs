// sliding-window-rate-limiter, whose script stores each request under the microsecond of TIME. Requests that see the
// same time count as one.

import { Redis } from "ioredis";
import { SlidingWindowRateLimiter } from "sliding-window-rate-limiter";
import { failover, feature, same } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const limit = 100;
const limiters = Array.from({ length: 10 }, () => {
  const redis = new Redis(...ioredis()).on("error", () => {});
  return SlidingWindowRateLimiter.createLimiter({ redis, interval: 600_000 });
});

// Sends so many requests at once over all connections, and returns the times of those that pass.
async function request(key, count, allowed = limit) {
  const requests = Array.from({ length: count }, (_, at) => limiters[at % limiters.length].reserve(key, allowed));
  return (await Promise.all(requests)).map(({ token }) => token).filter(Boolean);
}

async function holdsExactly(key) {
  let passed = 0;
  for (let round = 0; round < 40; round++) passed += (await request(key, 50)).length;
  same(passed, limit);
}

await feature("an exact limit", () => holdsExactly("before"));
const early = await request("across", 60);
await failover(async (number) => {
  await request("counted", 10, 1_000_000);
  same((await limiters[0].check("counted", 1_000_000)).usage, 10 * number);
  same(await request("before", 10), []);
});
await feature("an exact limit across a failover", async () => {
  const late = await request("across", 200);
  same([early.length, late.length], [60, limit - 60]);
  same(Math.max(...early) < Math.min(...late), true);
  same(await request("before", 50), []);
  await holdsExactly("after");
});
process.exit();
