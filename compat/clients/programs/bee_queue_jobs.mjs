// Bee-Queue: jobs with delays and retries, and their results.

import Queue from "bee-queue";
import Redis from "ioredis";
import { note, throughAFailover } from "./jobs.mjs";
import { feature, same } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const make = () => {
  const redis = new Redis(...ioredis({ maxRetriesPerRequest: null }));
  redis.on("error", () => {});
  return new Queue("jobs", { redis, activateDelayedJobs: true, stallInterval: 3000, removeOnSuccess: true });
};
const [queue, worker] = [make(), make()];
for (const part of [queue, worker]) {
  part.on("error", () => {});
  await part.ready();
}
worker.process(4, async (job) => ("number" in job.data ? note(job.data.number) : job.data.left + job.data.right));
worker.checkStalledJobs(3000, () => {});

await feature("results, delay", async () => {
  const finished = async (job) => {
    const result = new Promise((done, fail) => job.on("succeeded", done).on("failed", fail));
    await job.save();
    return result;
  };
  same(await finished(queue.createJob({ left: 1, right: 2 })), 3);
  same(await finished(queue.createJob({ left: 3, right: 4 }).delayUntil(Date.now() + 500)), 7);
});
await throughAFailover((number) => queue.createJob({ number }).save());
process.exit();
