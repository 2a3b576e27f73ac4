// BullMQ. A unit is a job that is added and processed.

import assert from "node:assert/strict";
import { Queue, Worker } from "bullmq";
import { measure, url } from "./phases.mjs";

const queue = new Queue("mail", { connection: { url } });
const worker = new Worker("mail", async (job) => job.data.user * 2, { connection: { url } });
await worker.waitUntilReady();
let added = 0;
let completed = 0;
let onDrained = () => {};
worker.on("completed", () => ++completed === added && onDrained());
worker.on("failed", (_, error) => assert.fail(error));

// The worker pauses while jobs are added. Otherwise the server's speed would decide how often it finds the queue empty.
async function work(count) {
  await worker.pause();
  for (let number = 0; number < count; number++) {
    added++;
    await queue.add("welcome", { user: added, to: `user${added}@example.com` });
  }
  const drained = new Promise((resolve) => (onDrained = resolve));
  await worker.resume();
  await drained;
}

await measure(work, async (total) => {
  const counts = await queue.getJobCounts("completed", "failed", "active");
  assert.deepEqual(counts, { completed: total, failed: 0, active: 0 });
  assert.equal((await queue.getJob(String(total))).returnvalue, total * 2);
});
