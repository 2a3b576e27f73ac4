// One process of a BullMQ application: so many workers as the argument says, or else the producer.
// compare/groups/programs.py describes its input and output.

import { createInterface } from "node:readline";
import { Queue, Worker } from "bullmq";

const connection = { url: process.env.BENCH_URL };
const workers = Array.from({ length: Number(process.argv[2] ?? 0) }, () =>
  new Worker("mail", async () => {}, { connection }).on("completed", (job) => console.log(`${job.data.number}`)),
);
const queue = new Queue("mail", { connection });
// BullMQ reconnects by itself, but an error without a listener would end the process.
for (const it of [queue, ...workers]) it.on("error", (error) => console.error(error.message));
await Promise.all([queue, ...workers].map((it) => it.waitUntilReady()));
console.log("ready");
for await (const number of createInterface({ input: process.stdin })) {
  queue.add("welcome", { number }).catch(() => console.log(`failed ${number}`));
}
process.exit();
