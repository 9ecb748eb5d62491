// The operations that must succeed within the memory limit. Each checks that the copy it makes equals the original.
// `write`, where given, is called between the steps of an operation.
import assert from "node:assert/strict";
import { connectReplica } from "./link.mjs";
import { Migration } from "./migration.mjs";
import { assertState, info, stateOf } from "./state.mjs";

export const isOutOfMemory = (error) => /\bOOM\b|^out of memory for a request|needs more memory/.test(error.message);

/** An exclusive snapshot pauses writes, and the synchronous client cannot wait. */
const isPaused = (error) => error.code === "TRYAGAIN";

/** Returns whether the write was accepted. Only a lack of memory, for the write or for a snapshot, may refuse it. */
export function attempt(write) {
  try {
    write();
    return true;
  } catch (error) {
    if (isOutOfMemory(error) || isPaused(error)) return false;
    throw error;
  }
}

/** Closes `db` and returns a new instance on the same storage. */
export async function reopen(simulation, db, options) {
  const expected = stateOf(db);
  await simulation.close(db);
  const reopened = await simulation.open(options);
  assert.deepEqual(reopened.recovered.lost, []);
  assertState(reopened, expected);
  return reopened;
}

function untilNoSnapshotRuns(simulation, db, write) {
  const isIdle = () => !/^(?:rdb_bgsave|aof_rewrite)_in_progress:1/m.test(db.info("persistence"));
  return simulation.until("the snapshot finishes", isIdle, write);
}

export async function save(simulation, db) {
  await untilNoSnapshotRuns(simulation, db);
  assert.equal(await simulation.finish("SAVE", db.asyncClient().save()), "OK");
}

export async function backgroundSave(simulation, db, write) {
  await untilNoSnapshotRuns(simulation, db);
  const { rdb_last_save_time: before } = info(db, "persistence");
  // LASTSAVE counts seconds.
  simulation.now += 1000;
  db.call("BGSAVE");
  const isSaved = () => {
    const { rdb_last_bgsave_status: status, rdb_last_save_time: time } = info(db, "persistence");
    assert.ok(status === "ok", "BGSAVE failed");
    return time !== before;
  };
  await simulation.until("BGSAVE finishes", isSaved, write);
}

/** Synchronizes the empty database `replica`, and then promotes it. */
export async function fullSync(simulation, master, replica, write = () => {}) {
  const deliver = connectReplica(replica, master);
  const isConnected = () => info(replica, "replication").master_link_status === "up";
  await simulation.until("the full sync finishes", isConnected, () => {
    write();
    deliver();
  });
  const offset = (db) => info(db, "replication").master_repl_offset;
  await simulation.until("the replica catches up", () => isConnected() && offset(replica) === offset(master), deliver);
  assertState(replica, stateOf(master));
  replica.call("REPLICAOF", "NO", "ONE");
  deliver();
}

/** Moves all slots to the empty database `target`. Returns the finished {@link Migration}. */
export async function migrate(simulation, source, target, write) {
  const dataBytes = Number(info(source, "memory").used_memory);
  const migration = new Migration(source, target);
  // Like a shard, the target takes a batch only after it has stored the previous one.
  const transfer = () => {
    if (Number(info(target, "persistence").aof_buffer_length ?? 0) > 0) target.instance.persistence.flush();
    else migration.transfer();
  };
  if (write) {
    // Writes can keep an export from ever catching up, so the host holds the slots after a bounded effort.
    const mayHold = () => migration.isCaughtUp || migration.bytes > 2 * dataBytes || migration.batches > 200;
    await simulation.until("the slots can be held", mayHold, () => {
      transfer();
      if (!migration.isCaughtUp) write();
    });
  }
  const expected = stateOf(source);
  migration.hold();
  await simulation.until("all keys are sent", () => migration.isCaughtUp, transfer);
  migration.commit();
  assertState(target, expected);
  return migration;
}
