// Jobs that are put into a queue while the master is killed, and what a worker makes of them: see jobs.py.

import { createInterface } from "node:readline";
import { lockstep, say, sleep } from "./protocol.mjs";

// After so long without any job the rest does not come.
const silenceMsMax = 10_000;
const ran = new Map();
let lastRan = performance.now();

export function note(token) {
  ran.set(token, (ran.get(token) ?? 0) + 1);
  lastRan = performance.now();
}

export async function throughAFailover(put) {
  await lockstep(put);
  let stopped = false;
  const input = createInterface({ input: process.stdin });
  input.on("line", () => (stopped = true));
  const acknowledged = [], failed = [], errors = {}, times = [performance.now()];
  for (let number = 1; !stopped; number++) {
    try {
      await put(number);
      acknowledged.push(number);
      times.push(performance.now());
      if (acknowledged.length === 50) say({ event: "writing" });
    } catch (error) {
      failed.push(number);
      errors[error.name] = (errors[error.name] ?? 0) + 1;
    }
    await sleep(20);
  }
  input.close();
  const lost = () => acknowledged.filter((number) => !ran.has(number));
  lastRan = performance.now();
  while (lost().length > 0 && performance.now() < lastRan + silenceMsMax) await sleep(100);
  const gaps = times.slice(1).map((time, at) => time - times[at]);
  say({
    failover: {
      acknowledged: acknowledged.length,
      lost: lost().length,
      failed: failed.length,
      failed_but_applied: failed.filter((number) => ran.has(number)).length,
      applied_twice: [...ran.values()].reduce((sum, count) => sum + count - 1, 0),
      gap_ms: Math.round(Math.max(...gaps)),
      errors,
    },
  });
}
