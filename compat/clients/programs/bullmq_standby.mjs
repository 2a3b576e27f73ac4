// A BullMQ producer and worker for compat/standby: `node bullmq_standby.mjs URL REGION DIRECTORY`.
// It notes each job in bullmq.put and bullmq.ran, and adds none while the file `pause` exists.

import { appendFileSync, existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [url, region, directory] = process.argv.slice(2);
const note = (file, line) => appendFileSync(`${directory}/bullmq.${file}`, `${line}\n`);
const options = { connection: { url }, prefix: "app:bull" };
const queue = new Queue("jobs", options);
// The jobs that a worker of the lost region has held must return soon, however often that happens.
const recovery = { lockDuration: 15000, stalledInterval: 3000, maxStalledCount: 100 };
const worker = new Worker("jobs", async (job) => note("ran", job.id), { ...options, ...recovery, concurrency: 8 });
for (const source of [queue, worker]) source.on("error", (error) => console.error(error.message));

const kinds = [{}, { priority: 3 }, { delay: 500 }, { removeOnComplete: true }];
for (let number = 0; ; number++) {
  await sleep(50);
  if (existsSync(`${directory}/pause`)) continue;
  const jobId = `job-${region}-${String(number).padStart(7, "0")}`;
  try {
    await queue.add("run", number, { jobId, ...kinds[number % kinds.length] });
    note("put", jobId);
  } catch (error) {
    note("failed", `${jobId} ${error.message.replaceAll("\n", " ")}`);
  }
}
