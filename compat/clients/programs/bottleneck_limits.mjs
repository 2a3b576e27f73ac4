// Bottleneck: a limit that several processes share.

import Bottleneck from "bottleneck";
import { failover, feature, same, url } from "./protocol.mjs";
import { sentinel } from "./sentinel.mjs";

const options = { id: "compat", datastore: "ioredis", clientOptions: url ?? sentinel, maxConcurrent: 2, minTime: 5 };
const limiters = [new Bottleneck(options), new Bottleneck(options)];
for (const limiter of limiters) {
  limiter.on("error", () => {});
  await limiter.ready();
}

// 40 jobs on both, and how many of them ran at once at most.
async function most() {
  let running = 0, highest = 0;
  const job = async () => {
    highest = Math.max(highest, ++running);
    await new Promise((done) => setTimeout(done, 10));
    running--;
  };
  await Promise.all([...Array(40).keys()].map((number) => limiters[number % 2].schedule(job)));
  return highest;
}

await feature("a shared limit", async () => same(await most(), 2));
await failover(async () => same((await most()) <= 2, true));
await feature("a shared limit after a failover", async () => same(await most(), 2));
process.exit();
