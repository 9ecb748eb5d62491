// The memory of an isolate that holds all shards of a cluster, each with the default `memoryLimit`.
import { count, sum, verdict } from "../maxstorage/workerd.mjs";
import { RECORD_BYTES, SHARDS } from "./data.mjs";

const MB = 1 << 20;

/** Each shard writes only its own keys of a range. */
const KEYS_PER_REQUEST = 40_000;

/** Production mode counts the wasm memory of only this many objects, the largest ones. */
const COUNTED_OBJECTS = 3;

export async function* measureShards({ call }, megabytes) {
  const keys = Math.round((SHARDS * megabytes * MB) / RECORD_BYTES);
  const shards = Array.from({ length: SHARDS }, (_, index) => ({ kind: "Shard", name: `sessions:${index}`, index }));
  const fill = (shard, first, sortedKeys) =>
    call("method", shard, [
      "fill",
      first,
      Math.min(first + KEYS_PER_REQUEST, keys),
      { shard: shard.index, sortedKeys },
    ]);

  async function row(label) {
    const status = await call("status");
    const found = sum(status.shards.map((shard) => shard.keys));
    if (found !== keys) throw new Error(`the cluster has ${found} of ${keys} keys`);
    const sizes = status.shards.map(({ memory }) => memory / MB);
    const total = (await call("liveBytes")) / MB + sum(sizes.toSorted((a, b) => b - a).slice(COUNTED_OBJECTS));
    return [label, sizes.map(Math.round).join(" "), total.toFixed(1), verdict("128", total < 128)];
  }

  yield [`${SHARDS} shards, ${count(keys)} sessions`, "wasm, MB", "isolate, MB", "target"];
  await call("status");
  for (const shard of shards) {
    for (let first = 0; first < keys; first += KEYS_PER_REQUEST) await fill(shard, first, keys);
  }
  yield await row("Filled one after another");
  for (const shard of shards) await call("stop", shard);
  for (let first = 0; first < keys / 8; first += KEYS_PER_REQUEST) {
    await call("repeat", { kind: "Shard" }, { command: "get", times: 500, keys });
    for (const shard of shards) await fill(shard, first);
  }
  yield await row("Woken together, read and written");
}
