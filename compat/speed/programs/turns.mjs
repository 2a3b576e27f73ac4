// Runs a program's concurrent tasks in turns, on several servers.
//
// Each line on stdin has a server's URL and the seconds of a turn. The reply is a line of JSON with the completed
// operations and the seconds that they took. One process serves all turns, so every server meets equally warm code.

import assert from "node:assert/strict";
import { createInterface } from "node:readline";

/** @type {Map<number, () => void>} The operations whose result has not arrived yet. */
const pending = new Map();

/**
 * Reports that an operation's result has reached its receiver. That must happen exactly once.
 * @param {number} id
 */
export function arrived(id) {
  assert.ok(pending.has(id), `operation ${id} arrived twice, or was never sent`);
  pending.get(id)();
  pending.delete(id);
}

/**
 * A task begins its next operation when the previous one has been sent and has arrived.
 * @param {(url: string, name: string) => Promise<(id: number) => unknown>} connect Prepares the program for a server,
 *   and returns the function that sends an operation. Its keys and channels must contain `name`, because several URLs
 *   lead to one cluster.
 * @param {number} tasks
 */
export async function serveTurns(connect, tasks = 50) {
  const senders = new Map();
  let nextId = 0;
  for await (const line of createInterface({ input: process.stdin })) {
    const [url, seconds] = line.split(" ");
    if (!senders.has(url)) senders.set(url, await connect(url, `tasks-${process.pid}-${senders.size}`));
    const [send, firstId, began] = [senders.get(url), nextId, performance.now()];
    const elapsed = () => (performance.now() - began) / 1000;
    const task = async () => {
      while (elapsed() < Number(seconds)) {
        const id = nextId++;
        await Promise.all([new Promise((resolve) => pending.set(id, resolve)), send(id)]);
      }
    };
    await Promise.all(Array.from({ length: tasks }, task));
    console.log(JSON.stringify({ operations: nextId - firstId, seconds: elapsed() }));
  }
  process.exit();
}
