// Bull: jobs with priorities and delays, repeated ones, and their results.

import Queue from "bull";
import { note, throughAFailover } from "./jobs.mjs";
import { feature, same, url } from "./protocol.mjs";
import { sentinel } from "./sentinel.mjs";

const settings = { stalledInterval: 5000, lockDuration: 5000 };
const queue = url ? new Queue("jobs", url, { settings }) : new Queue("jobs", { redis: sentinel, settings });
queue.on("error", () => {});
queue.process("run", 4, async (job) => note(job.data.number));
queue.process("add", async (job) => job.data.left + job.data.right);

await feature("results, delay, priority, repetition", async () => {
  const options = [{}, { delay: 500 }, { priority: 3 }];
  const jobs = await Promise.all(options.map((each) => queue.add("add", { left: 1, right: 2 }, each)));
  same(await Promise.all(jobs.map((job) => job.finished())), [3, 3, 3]);
  await queue.add("add", { left: 1, right: 2 }, { repeat: { every: 100, limit: 3 } });
  same((await queue.getRepeatableJobs()).length, 1);
  await queue.removeRepeatable("add", { every: 100, limit: 3 });
  same((await queue.getRepeatableJobs()).length, 0);
});
await throughAFailover((number) => queue.add("run", { number }, { removeOnComplete: true }));
process.exit();
