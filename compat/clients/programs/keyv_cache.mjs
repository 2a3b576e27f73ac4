// Keyv: a cache with lifetimes and namespaces.

import { createSentinel } from "@redis/client";
import KeyvRedis from "@keyv/redis";
import { Keyv } from "keyv";
import { failover, feature, same, sleep, url } from "./protocol.mjs";
import { nodeRedis } from "./sentinel.mjs";

const client = url ?? createSentinel(nodeRedis).on("error", () => {});
const cache = new Keyv({ store: new KeyvRedis(client), namespace: "compat" });
cache.on("error", () => {});

await feature("values, lifetimes, clear", async () => {
  await cache.set("a", { deep: [1, "two", null] });
  same(await cache.get("a"), { deep: [1, "two", null] });
  await cache.set("short", 1, 100);
  for (let tries = 0; (await cache.get("short")) !== undefined && tries < 100; tries++) await sleep(20);
  same(await cache.get("short"), undefined);
  await cache.set("b", 1);
  await cache.clear();
  same([await cache.has("a"), await cache.has("b")], [false, false]);
  await cache.set("kept", "value");
});
await failover(async (number) => {
  same(await cache.set("number", number), true);
  same(await cache.get("number"), number);
});
await feature("values after a failover", async () => {
  same(await cache.get("kept"), "value");
  same(await cache.delete("kept"), true);
});
process.exit();
