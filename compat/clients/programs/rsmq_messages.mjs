// RSMQ, which orders its messages by the microseconds of TIME.

import { promisify } from "node:util";
import redis from "redis";
import RedisSMQ from "rsmq";
import { note, throughAFailover } from "./jobs.mjs";
import { feature, nodes, same, sleep, url } from "./protocol.mjs";

// RSMQ's client knows no Sentinel. Without the proxy, the program therefore looks for the node that serves reads.
async function findMaster() {
  for (let attempt = 0; ; attempt++) {
    const client = redis.createClient({ ...nodes[attempt % nodes.length], retry_strategy: () => undefined });
    client.on("error", () => {});
    try {
      await promisify(client.exists).call(client, "rsmq:QUEUES");
      return client;
    } catch {
      client.end(true);
      await sleep(20);
    }
  }
}

// Returns a function that calls a method of RSMQ. Without the proxy, the call after an error has a new connection.
function connection() {
  let rsmq;
  return async (method, options) => {
    rsmq ??= new RedisSMQ({ client: url ? redis.createClient(url) : await findMaster() });
    try {
      return await rsmq[`${method}Async`](options);
    } catch (error) {
      if (!url) {
        rsmq.redis.end(true);
        rsmq = undefined;
      }
      throw error;
    }
  };
}

const [producer, consumer] = [connection(), connection()];
const outOfOrder = (numbers) => numbers.filter((number, at) => number < numbers[at - 1]).length;

async function keepsOrder(qname) {
  await producer("createQueue", { qname });
  const sent = [...Array(300).keys()];
  await Promise.all(sent.map((number) => producer("sendMessage", { qname, message: String(number) })));
  const received = [];
  for (let popped; (popped = await producer("popMessage", { qname })).id; ) received.push(Number(popped.message));
  same(`${outOfOrder(received)} out of order`, "0 out of order");
  same(received, sent);
}

// A message whose first delivery was lost with the connection comes again after `vt` seconds, and thus later.
const firstDeliveries = [];
let consumerErrors = 0;
async function consume(qname) {
  for (;;) {
    try {
      const { id, message, rc } = await consumer("receiveMessage", { qname });
      if (!id) {
        await sleep(10);
        continue;
      }
      if (rc === 1) firstDeliveries.push(Number(message));
      note(Number(message));
      await consumer("deleteMessage", { qname, id });
    } catch {
      consumerErrors++;
    }
  }
}

await feature("order", () => keepsOrder("before"));
await producer("createQueue", { qname: "jobs", vt: 5 });
consume("jobs");
await throughAFailover((number) => producer("sendMessage", { qname: "jobs", message: String(number) }));
await feature("order during a failover", () => same(outOfOrder(firstDeliveries), 0));
if (url) await feature("no error during the kills", () => same(consumerErrors, 0));
await feature("order after a failover", () => keepsOrder("after"));
process.exit();
