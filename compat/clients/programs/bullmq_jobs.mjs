// BullMQ: jobs with priorities, delays and children, and their results.

import { FlowProducer, Queue, QueueEvents, Worker } from "bullmq";
import { note, throughAFailover } from "./jobs.mjs";
import { feature, same, url } from "./protocol.mjs";
import { sentinel } from "./sentinel.mjs";

const connection = url ? { url } : { ...sentinel, maxRetriesPerRequest: null };
const queue = new Queue("jobs", { connection });
const events = new QueueEvents("jobs", { connection });
const flows = new FlowProducer({ connection });
const work = async (job) => {
  if (job.name === "run") return note(job.data);
  if (job.name === "fail" && job.attemptsMade === 0) throw new Error("once");
  if (job.name === "total") return Object.values(await job.getChildrenValues()).reduce((sum, value) => sum + value, 0);
  return job.data.left + job.data.right;
};
const worker = new Worker("jobs", work, { connection, concurrency: 4, stalledInterval: 5000, lockDuration: 5000 });
for (const part of [queue, events, flows, worker]) part.on("error", () => {});
await Promise.all([events.waitUntilReady(), worker.waitUntilReady()]);

await feature("results, delay, priority, retries, children", async () => {
  const options = [{}, { delay: 500 }, { priority: 3 }];
  const jobs = await queue.addBulk(options.map((opts) => ({ name: "add", data: { left: 1, right: 2 }, opts })));
  const retried = await queue.add("fail", { left: 3, right: 4 }, { attempts: 2, backoff: 100 });
  const results = await Promise.all([...jobs, retried].map((job) => job.waitUntilFinished(events, 30_000)));
  same(results, [3, 3, 3, 7]);
  const child = { name: "add", queueName: "jobs", data: { left: 1, right: 1 } };
  const flow = await flows.add({ name: "total", queueName: "jobs", children: [child, child, child] });
  same(await flow.job.waitUntilFinished(events, 30_000), 6);
  same((await queue.getJobCounts("completed", "failed", "waiting")), { completed: 8, failed: 0, waiting: 0 });
});
await throughAFailover((number) => queue.add("run", number, { removeOnComplete: true }));
process.exit();
