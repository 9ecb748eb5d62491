// Recovery reads a long log frame twice. That must not make it fetch the objects after that frame again.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { LOG, READ_AHEAD, ReadAhead } from "../../dist/storage/internal/read-ahead.js";
import { minimalStorage } from "../memory/support/stores.mjs";
import { MB, noise } from "../memory/support/values.mjs";

const ASYNC_STORE = { synchronous: false, appends: false };
const PAGES = 400;

/** A store whose log has one frame for each `pagesPerFrame` values of 40 KB. */
async function logged(pagesPerFrame) {
  const objects = new Map();
  const config = { save: "", "auto-aof-rewrite-percentage": 0 };
  const db = await open({ storage: minimalStorage(ASYNC_STORE, objects), config });
  await db.durable();
  for (let page = 1; page <= PAGES; page++) {
    db.set(`page:${page}`, noise(page, 40_000));
    if (page % pagesPerFrame === 0) await db.durable();
  }
  const copy = new Map(objects);
  await db.close();
  return copy;
}

/** Opens the objects, and returns the bytes that were read as a multiple of their size. */
async function readFactor(objects, wrap = (read) => read) {
  const storage = minimalStorage(ASYNC_STORE, objects);
  const store = storage.open();
  const { get } = store;
  let bytes = 0;
  store.get = wrap(async (name) => {
    const object = await get(name);
    bytes += object?.length ?? 0;
    return object;
  });
  const db = await open({ storage: { ...storage, open: () => store }, memoryLimit: 64 * MB });
  const factor = bytes / db.recovered.bytes;
  assert.equal(db.dbsize(), PAGES);
  assert.equal(db.recovered.effects, PAGES);
  await db.close();
  return factor;
}

for (const [pagesPerFrame, maxFactor] of [
  [1, 1.01],
  [5, 2.01],
  [20, 2.01],
  [200, 2.3],
]) {
  test(`frames of ${pagesPerFrame} pages: a store is read at most ${maxFactor} times`, async () => {
    const factor = await readFactor(await logged(pagesPerFrame));
    assert.ok(factor <= maxFactor, String(factor));
  });

  test(`frames of ${pagesPerFrame} pages: IndexedDB's read-ahead adds no reads`, async () => {
    const objects = await logged(pagesPerFrame);
    const names = [...objects.keys()].sort();
    const factor = await readFactor(objects, (read) => {
      const from = (first) => names.filter((name) => name >= first).slice(0, READ_AHEAD);
      const readFrom = (first) => Promise.all(from(first).map(read));
      const ahead = new ReadAhead(names, readFrom(LOG), readFrom);
      return (name) => ahead.take(name) ?? read(name);
    });
    assert.ok(factor <= maxFactor, String(factor));
  });
}
