// Uses the Node recipes of docs/reference/recipes.md until stdin ends. `compat/recipes` runs it and checks the result.

import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { name, nodes, sleep } from "./protocol.mjs";
// The runner writes this module from the page's code.
import * as recipes from "./recipes.mjs";

const url = process.env.ARAKOON_PROXY_URL;
const connect = () => (url ? recipes.connect(url) : recipes.connectThroughSentinel(nodes, name));
const client = connect();
// No lock may expire, even on a busy machine.
const TTL_MS = 120_000;
let isStopped = false;
process.stdin.on("end", () => (isStopped = true)).resume();

// Calls `step` with 1, 2, 3 and so on until the runner stops the test. Returns the number of calls.
async function repeat(step) {
  let count = 0;
  while (!isStopped) await step(++count).then(() => sleep(5));
  return count;
}

async function increment(count) {
  const command = ["INCR", "node:counter"];
  const [reply] = count % 2 ? [await recipes.once(client, ...command)] : await recipes.transactionOnce(client, command);
  assert.equal(reply, count);
}

const logToken = (key, token) => recipes.once(client, "APPEND", key, `${token.join("-")} `);

async function useLock() {
  const holder = randomUUID();
  const token = await recipes.acquire(client, "node:lock", holder, TTL_MS);
  if (!token) return;
  await logToken("node:locked", token);
  await logToken("node:locked", token);
  await recipes.release(client, "node:lock", holder);
}

function leadForTwoSteps() {
  let steps = 0;
  return recipes.lead(client, "node:leader", (token) => logToken("node:led", token).then(() => ++steps < 2), TTL_MS);
}

// Keeps two keys equal, and a third that is named after their value.
async function configure(count) {
  const values = ["MSET", "node:config:a", count, "node:config:b", count, `node:config:${count}`, ""];
  await recipes.transactionOnce(client, values, ["DEL", `node:config:${count - 1}`]);
  if (count % 20 === 0) await recipes.once(client, "XTRIM", "feed:node:config:", "MAXLEN", 1);
  if (count % 20 === 10) await recipes.once(client, "AK.FEED", "DROP", "feed:node:config:");
}

// Returns the last value that the watcher has seen.
async function followConfiguration() {
  let latest = 0;
  for await (const config of recipes.watch(connect(), "node:config:")) {
    const count = config.get("node:config:a") ?? "0";
    if (config.has("node:config:end")) return Number(count);
    const expected = { "node:config:a": count, "node:config:b": count, [`node:config:${count}`]: "" };
    assert.deepEqual(Object.fromEntries(config), count === "0" ? {} : expected);
    assert.ok(Number(count) >= latest, `the watcher saw ${count} after ${latest}`);
    latest = Number(count);
  }
}

const watcher = followConfiguration();
const steps = [increment, configure, useLock, useLock, leadForTwoSteps, leadForTwoSteps];
const [increments, configured] = await Promise.all(steps.map(repeat));
// The watcher must notice the last change without its entry.
await recipes.transactionOnce(client, ["SET", "node:config:end", 1], ["DEL", "feed:node:config:"]);
console.log(JSON.stringify({ increments, configured, watched: await watcher }));
process.exit(0);
