// The phases of a measured program. phases.py describes them.

import { createInterface } from "node:readline";

export const url = process.env.BENCH_URL;
export const units = Number(process.env.BENCH_UNITS);
const warmUpUnits = Math.ceil(units / 10);
const input = createInterface({ input: process.stdin })[Symbol.asyncIterator]();

/** @param {string} line */
async function pause(line) {
  console.log(line);
  if ((await input.next()).done) process.exit(1);
}

/**
 * @param {(count: number) => Promise<void>} work Does this many units of work.
 * @param {(total: number) => Promise<void>} check Throws unless the server holds the results of so many units.
 */
export async function measure(work, check) {
  await work(warmUpUnits);
  await pause("ready");
  await work(units);
  await pause("done");
  await check(warmUpUnits + units);
  await pause("checked");
  process.exit();
}

/**
 * Runs `unit` `count` times in all, in concurrent loops.
 * @param {number} loops
 * @param {number} count
 * @param {(loop: number) => Promise<void>} unit
 */
export async function concurrently(loops, count, unit) {
  const run = async (_, loop) => {
    for (let number = loop; number < count; number += loops) await unit(loop);
  };
  await Promise.all(Array.from({ length: loops }, run));
}
