// Keys with very long names in a full database. Whatever was accepted can be exported, saved, reopened and replicated.
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open, openSync } from "../../dist/platform/node.js";
import { exportRdb, importRdb } from "../../dist/rdb.js";
import { files } from "../../dist/storage/files.js";
import { attempt } from "../support/attempt.mjs";
import { until } from "../support/wait.mjs";
import { connectReplica } from "./support/link.mjs";

const MB = 1 << 20;
const LIMITS = { memoryLimit: 24 * MB, seed: 1 };

/** Stores keys with names of this length, if they are accepted, and then fills the memory. Returns their names. */
function fill(db, length) {
  const names = [randomBytes(length), Buffer.alloc(length, "k")];
  const stored = names.filter((name) => attempt(db, "SADD", name, "member"));
  for (let at = 0; attempt(db, "SET", `key:${at}`, "v".repeat(500 + (at % 7) * 300)); at++);
  return stored;
}

/** Checks that a database has as many keys as expected, and the long ones among them. */
async function assertCopy(db, count, names) {
  const ample = openSync();
  await importRdb(ample, exportRdb(db));
  assert.equal(ample.dbsize(), count);
  for (const name of names) assert.equal(ample.call("SCARD", name), 1);
  ample.close();
}

for (const length of [30_000, 200_000, MB, 2 * MB, 5 * MB]) {
  const outcome = length > 2 * MB ? "are refused, and the other keys are" : "are";
  test(`names of ${length} bytes ${outcome} exported and replicated`, async (t) => {
    const [master, replica] = [openSync(LIMITS), openSync(LIMITS)];
    t.after(() => [replica, master].forEach((db) => db.close()));
    const names = fill(master, length);
    assert.equal(names.length, length > 2 * MB ? 0 : 2);
    await assertCopy(master, master.dbsize(), names);

    const deliver = connectReplica(replica, master);
    await until(
      () => {
        for (let round = 0; round < 100; round++) deliver();
        return /master_link_status:up/.test(replica.call("INFO", "replication"));
      },
      { intervalMs: 1 },
    );
    assert.equal(replica.dbsize(), master.dbsize());
  });

  test(`a full database that was sent names of ${length} bytes is saved and loaded`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "cachelet-names-"));
    let db = await open({ ...LIMITS, storage: files(directory) });
    t.after(async () => {
      await db.close();
      rmSync(directory, { recursive: true });
    });
    const [names, count] = [fill(db, length), db.dbsize()];
    assert.ok(length > MB || names.length === 2);
    for (const isSaved of [false, true]) {
      if (isSaved) await db.asyncClient().save();
      await db.close();
      db = await open({ ...LIMITS, storage: files(directory) });
      await assertCopy(db, count, names);
    }
  });
}

test("an import with a name that does not fit fails without a crash", async (t) => {
  const [ample, db] = [openSync(), openSync(LIMITS)];
  t.after(() => [ample, db].forEach((each) => each.close()));
  for (const name of [randomBytes(9 * MB), Buffer.alloc(13 * MB, "k")]) {
    ample.call("FLUSHALL");
    ample.call("SET", name, "value");
    await assert.rejects(importRdb(db, exportRdb(ample)), /memory/);
    assert.equal(db.dbsize(), 0);
  }
});
