// The first start of a Durable Object that was filled with default settings, and then gets a `memoryLimit` of 32 MB and
// `maxstorage`. Cloudflare resets an object whose start takes 30 s. It needs Linux.
//
//   npm run bench -- conversion                     build, then measure everything
//   npm run bench -- conversion --against DIR       measure the dist directory of another checkout instead
//
//   CACHELET_BENCH_ROWS='stream, right'             the rows whose names match
import assert from "node:assert/strict";
import { join } from "node:path";
import { count, IDLE_MS, print, withWorkerd } from "./maxstorage/workerd.mjs";
import { isSelected } from "./measure.mjs";

const WORKER = {
  directory: join(import.meta.dirname, "conversion"),
  classes: ["Cache"],
  production: { except: { memory: "its garbage collections would add to the CPU times" } },
};

const DATA = [
  { name: "sorted set", kind: "zset", size: 990_000 },
  { name: "keys with one hash tag", kind: "tag", size: 212_000 },
  { name: "list", kind: "list", size: 242_000 },
  { name: "stream", kind: "stream", size: 230_000 },
  { name: "hash", kind: "hash", size: 200_000, isRefused: true },
];

/** Checkpoints keep writes as patches until those reach a tenth of the snapshot. */
const WRITES = 30_000;

async function measure({ call, time }, data, writes) {
  const target = { kind: "Cache", name: data.kind };
  const restart = async (isLowered) => {
    await call("stop", target);
    await call("deploy", null, { isLowered });
  };
  await call("fill", target, data);
  await call("change", target, { data, writes });
  await restart(true);
  const firstMs = await time("count", target, data);
  if (data.isRefused) {
    assert.match(await call("count", target, data), /must fit in memory as a whole/);
    await call("deploy", null, { isLowered: false });
  }
  assert.equal(await call("count", target, data), data.size);
  await call("idle", null, { ms: IDLE_MS });
  await restart(!data.isRefused);
  const nextMs = await time("count", target, data);
  assert.equal(await call("count", target, data), data.size);
  return [count(data.size), count(Math.round(firstMs)), count(Math.round(nextMs))];
}

async function* rows(dist) {
  yield ["data", "elements", "first start, ms", "next start, ms"];
  for (const data of DATA) {
    for (const writes of [0, WRITES]) {
      const name = `${data.name}, ${writes > 0 ? `${count(writes)} writes after` : "right after"} a snapshot`;
      if (isSelected(name))
        yield [name, ...(await withWorkerd({ ...WORKER, dist }, (workerd) => measure(workerd, data, writes)))];
    }
  }
}

/** @param {{ against?: string }} options */
export const run = ({ against }) => print(rows(against));
