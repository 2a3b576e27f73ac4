// node-resque, whose data are those of Resque: jobs, and jobs for later.

import { Redis } from "ioredis";
import { Queue, Scheduler, Worker } from "node-resque";
import { note, throughAFailover } from "./jobs.mjs";
import { feature, same, sleep } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const connection = () => {
  const redis = new Redis(...ioredis());
  redis.on("error", () => {});
  return { redis };
};
const done = [];
const jobs = { run: { perform: async (number) => note(number) }, add: { perform: async (a, b) => done.push(a + b) } };
const queue = new Queue({ connection: connection() }, jobs);
const worker = new Worker({ connection: connection(), queues: ["jobs"], timeout: 20 }, jobs);
const scheduler = new Scheduler({ connection: connection(), timeout: 200 }, jobs);
for (const part of [queue, worker, scheduler]) {
  part.on("error", () => {});
  await part.connect();
}
await worker.start();
await scheduler.start();

await feature("jobs for now and later", async () => {
  await queue.enqueue("jobs", "add", [1, 2]);
  await queue.enqueueIn(1000, "jobs", "add", [3, 4]);
  for (let tries = 0; done.length < 2 && tries < 500; tries++) await sleep(20);
  same(done, [3, 7]);
});
await throughAFailover((number) => queue.enqueue("jobs", "run", [number]));
process.exit();
