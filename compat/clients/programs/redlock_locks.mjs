// node-redlock: locks on one cluster, which needs no majority of servers.

import { Redis } from "ioredis";
import Redlock from "redlock";
import { failover, feature, same } from "./protocol.mjs";
import { ioredis } from "./sentinel.mjs";

const client = new Redis(...ioredis()).on("error", () => {});
const redlock = new Redlock([client], { retryCount: 0 });
redlock.on("clientError", () => {});
const isRefused = () => redlock.lock("resource", 1000).then(() => false, (error) => error.name === "LockError");

let lock;
await feature("locks", async () => {
  lock = await redlock.lock(["resource", "another"], 1000);
  same(await isRefused(), true);
  await lock.unlock();
  lock = await redlock.lock("resource", 1000);
  lock = await lock.extend(600_000);
});
await failover(async () => (await redlock.lock("busy", 60_000)).unlock());
await feature("locks after a failover", async () => {
  same(await isRefused(), true);
  await lock.unlock();
  same(await isRefused(), false);
});
process.exit();
