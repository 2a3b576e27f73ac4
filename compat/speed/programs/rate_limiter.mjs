// rate-limiter-flexible with ioredis. A unit is a request of one of 1,000 users, and 50 are in progress at a time.

import assert from "node:assert/strict";
import { Redis } from "ioredis";
import { RateLimiterRedis } from "rate-limiter-flexible";
import { concurrently, measure, url } from "./phases.mjs";

const users = 1000;
const points = 8;
const limiter = new RateLimiterRedis({ storeClient: new Redis(url), points, duration: 3600 });
let requests = 0;
let allowed = 0;

async function request() {
  try {
    await limiter.consume(`user:${requests++ % users}`);
    allowed++;
  } catch (refusal) {
    if (refusal instanceof Error) throw refusal;
  }
}

await measure(
  (count) => concurrently(50, count, request),
  async (total) => {
    assert.equal(allowed, Math.min(total, users * points));
    assert.equal((await limiter.get("user:0")).consumedPoints, Math.ceil(total / users));
  },
);
