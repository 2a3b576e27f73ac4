// A BullMQ producer or worker for way_back.py, which describes the arguments.

import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Queue, Worker } from "bullmq";

const [role, server, directory] = process.argv.slice(2);
const note = (file, job) => appendFileSync(`${directory}/bullmq.${file}`, `${job} ${server}\n`);
let stops = false;
process.on("SIGTERM", () => (stops = true));

while (!existsSync(`${directory}/${server}`)) await sleep(10);
const connection = { url: readFileSync(`${directory}/${server}`, "utf8") };
if (role === "produce") {
  const queue = new Queue("jobs", { connection });
  const options = [{}, { priority: 3 }, { delay: 5000 }, { attempts: 2, backoff: 3000 }, { removeOnComplete: true }];
  for (let number = 0; !stops; number++) {
    await queue.add("run", `${server}-${number}`, options[number % options.length]);
    note("put", `${server}-${number}`);
    await sleep(20);
  }
  await queue.close();
} else {
  const work = async (job) => {
    if (job.opts.attempts === 2 && job.attemptsMade === 0) throw new Error("the first attempt fails");
    note("ran", job.data);
  };
  const worker = new Worker("jobs", work, { connection, concurrency: 4 });
  while (!stops) await sleep(10);
  await worker.close();
}
process.exit();
