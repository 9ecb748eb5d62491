// The first key of a database allocates its table, which is far larger than the key.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/redis-files/index.js";
import { memory } from "../../dist/storage/memory.js";

const databases = 100;
const SMALL = { databases, memoryLimit: "4mb" };

async function openFilled(storage, moves = false) {
  const db = await open({ databases, storage, config: { save: "" } });
  await db.durable();
  for (let index = 1; index < databases; index++) {
    db.call("SELECT", moves ? 0 : index);
    db.set(`key:${index}`, "value");
    if (moves) db.call("MOVE", `key:${index}`, index);
  }
  return db;
}

for (const source of ["SET", "MOVE", "a snapshot"]) {
  test(`recovery checks for the tables of databases that ${source} fills`, async () => {
    const storage = memory();
    const db = await openFilled(storage, source === "MOVE");
    if (source === "a snapshot") await db.asyncClient().call("SAVE");
    await db.close();
    await assert.rejects(open({ ...SMALL, storage }), /does not fit in 4 MB/);
  });
}

test("an import checks for the tables of its databases", async (t) => {
  const [source, target] = [await openFilled(memory()), await open(SMALL)];
  t.after(() => Promise.all([source.close(), target.close()]));
  await assert.rejects(importRdb(target, [...exportRdb(source)]), /memory/);
  assert.equal(target.ping(), "PONG");
});
