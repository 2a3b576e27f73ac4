// BullMQ. An operation is a job that a task adds, and that one worker with a concurrency of 50 completes.
//
// The argument is the number of tasks. With 50 the queue keeps running empty, and the worker then fetches one job at a
// time. With more there is a backlog, and the call that completes a job also fetches the next one.

import assert from "node:assert/strict";
import { Queue, Worker } from "bullmq";
import { arrived, serveTurns } from "./turns.mjs";

await serveTurns(async (url, name) => {
  const queue = new Queue(name, { connection: { url } });
  const worker = new Worker(name, async (job) => job.data.user, { connection: { url }, concurrency: 50 });
  worker.on("completed", (_, user) => arrived(user));
  worker.on("failed", (_, error) => assert.fail(error));
  // BullMQ catches what its listeners throw, and reports it here.
  worker.on("error", (error) => {
    console.error(error);
    process.exit(1);
  });
  await Promise.all([queue.waitUntilReady(), worker.waitUntilReady()]);
  return (user) => queue.add("welcome", { user, to: `user${user}@example.com` });
}, Number(process.argv[2]));
