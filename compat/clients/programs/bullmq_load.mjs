// A load for compat/speed/train: `node bullmq_load.mjs URL JOBS` adds so many jobs, and runs them.

import { Queue, Worker } from "bullmq";

const PRODUCERS = 100;
const connection = { url: process.argv[2] };
const jobs = Number(process.argv[3]);
const name = `load-${process.pid}`;
const queue = new Queue(name, { connection });
const worker = new Worker(name, async (job) => job.data.number, { connection, concurrency: 50 });
const waiting = new Map();
worker.on("completed", (_, number) => waiting.get(number)());
worker.on("failed", (_, error) => {
  console.error(error);
  process.exit(1);
});

const options = [{}, {}, {}, {}, { removeOnComplete: true }, { removeOnComplete: 1000 }, { priority: 3 }, { delay: 5 }];
let next = 0;
const produce = async () => {
  while (next < jobs) {
    const number = next++;
    const completed = new Promise((resolve) => waiting.set(number, resolve));
    await queue.add("mail", { number, subject: `Order ${number} has shipped` }, options[number % options.length]);
    await completed;
  }
};
await Promise.all(Array.from({ length: PRODUCERS }, produce));
process.exit();
