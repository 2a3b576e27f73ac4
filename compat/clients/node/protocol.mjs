// What a client tells the driver: JSON lines. See compat/README.md.

import { randomBytes } from "node:crypto";
import { createInterface } from "node:readline";

export const nodes = process.env.ARAKOON_NODES.split(",").map((node) => {
  const [host, port] = node.split(":");
  return { host, port: Number(port) };
});
export const name = process.env.ARAKOON_NAME;
const [masterHost, masterPort] = process.env.ARAKOON_MASTER.split(":");
export const master = { host: masterHost, port: Number(masterPort) };
// If it is set, a program is configured with only this URL.
export const url = process.env.ARAKOON_PROXY_URL;
export const run = randomBytes(4).toString("hex");
export const binary = Buffer.from([...Array(256).keys(), 13, 10, 0]);
export const large = randomBytes(8 << 20);

export const say = (fields) => process.stdout.write(JSON.stringify(fields) + "\n");
export const sleep = (ms) => new Promise((done) => setTimeout(done, ms));

// With ARAKOON_LOCKSTEP, takes one step for each line of the input, and never returns.
export async function lockstep(step) {
  if (!process.env.ARAKOON_LOCKSTEP) return;
  const turns = createInterface({ input: process.stdin })[Symbol.asyncIterator]();
  for (let number = 1; ; number++) {
    say({ event: "ready" });
    if ((await turns.next()).done) process.exit();
    await step?.(number);
  }
}

export async function feature(name, test) {
  try {
    const detail = await test();
    say({ feature: name, ok: true, detail: detail ?? "" });
  } catch (error) {
    say({ feature: name, ok: false, detail: `${error.name}: ${error.message}`.slice(0, 300) });
  }
}

export function same(left, right) {
  const equal = Buffer.isBuffer(left) && Buffer.isBuffer(right) ? left.equals(right) : JSON.stringify(left) === JSON.stringify(right);
  if (!equal) throw new Error(`${String(left).slice(0, 80)} instead of ${String(right).slice(0, 80)}`);
}

// A library may still be looking for the master.
async function patiently(ask) {
  for (let attempt = 1; ; attempt++) {
    try {
      return await ask();
    } catch (error) {
      if (attempt === 100) throw error;
      await sleep(50);
    }
  }
}

// The master is killed, and another one is there. Through a proxy, `step` is repeated meanwhile with the numbers from 1
// on, and must never fail.
export async function failover(step) {
  await lockstep(step);
  say({ event: "writing" });
  const input = createInterface({ input: process.stdin });
  let stopped = false;
  const stopping = new Promise((done) => input.once("line", done)).then(() => (stopped = true));
  if (url && step) {
    await feature("no error during the kills", async () => {
      let number = 0;
      while (!stopped) {
        await step(++number);
        await sleep(20);
      }
      return `${number} steps`;
    });
  }
  await stopping;
  input.close();
}

// Publishes numbers without a pause while the master is killed. The answer is a test: after the longest silence, which is
// the failover, everything must arrive, in order.
export function subscription(publisher, subscriber, channel) {
  const sent = [], heard = [], times = [];
  let ended = false;
  subscriber.on("message", (_, message) => {
    heard.push(Number(message));
    times.push(performance.now());
  });
  const speaking = (async () => {
    for (let number = 0; !ended; number++) {
      await publisher.publish(channel, number).then(() => sent.push(number), () => {});
      await sleep(10);
    }
  })();
  return async () => {
    ended = true;
    await speaking;
    for (let tries = 0; heard.at(-1) !== sent.at(-1) && tries < 100; tries++) await sleep(20);
    const gaps = times.slice(1).map((time, at) => time - times[at]);
    const first = heard[gaps.indexOf(Math.max(...gaps)) + 1];
    const expected = sent.filter((number) => number >= first);
    same(expected.filter((number) => !heard.includes(number)), []);
    same(heard, heard.toSorted((left, right) => left - right));
    return `${Math.round(Math.max(...gaps))} ms without a message, then all of ${expected.length}`;
  };
}

// Appends tokens to one string, each once as far as we know: see compat/clients/python/protocol.py.
export async function writeThroughAFailover(append, read) {
  let stopped = false;
  const input = createInterface({ input: process.stdin });
  input.on("line", () => (stopped = true));
  const key = `${run}failover`;
  const acknowledged = [], failed = [], errors = {}, times = [performance.now()];
  for (let number = 1; !stopped; number++) {
    const token = `${number};`;
    try {
      await append(key, token);
      acknowledged.push(String(number));
      times.push(performance.now());
      if (acknowledged.length === 50) say({ event: "writing" });
    } catch (error) {
      failed.push(String(number));
      const kind = String(error.message).split(" ")[0] || error.name;
      errors[kind] = (errors[kind] ?? 0) + 1;
      await sleep(10);
    }
  }
  input.close();
  const found = new Map();
  for (const token of String(await patiently(() => read(key))).split(";").slice(0, -1)) found.set(token, (found.get(token) ?? 0) + 1);
  const gaps = times.slice(1).map((time, at) => time - times[at]);
  say({
    failover: {
      acknowledged: acknowledged.length,
      lost: acknowledged.filter((token) => !found.has(token)).length,
      failed: failed.length,
      failed_but_applied: failed.filter((token) => found.has(token)).length,
      applied_twice: [...found.values()].reduce((sum, count) => sum + count - 1, 0),
      gap_ms: Math.round(Math.max(...gaps)),
      errors,
    },
  });
}
