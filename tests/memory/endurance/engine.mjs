// @ts-check
// Measures the engine. Runs in Node and in workerd.
import { sleep } from "../../support/wait.mjs";

/** @typedef {import("cachelet").Cachelet} Cachelet */

/**
 * @param {Cachelet} db
 * @param {string} section
 * @param {string} name
 */
export function infoField(db, section, name) {
  const match = new RegExp(`^${name}:(\\d+)`, "m").exec(String(db.call("INFO", section)));
  if (!match) throw new Error(`INFO ${section} has no field ${name}`);
  return Number(match[1]);
}

/** @param {Cachelet} db */
export function engineSizes(db) {
  // This makes `engine` exact. If the engine did not free garbage on its own, `wasm` would still grow.
  // Lua's arenas shrink one collection after their last objects are freed.
  for (let round = 0; round < 3; round++) db.call("EVAL", "collectgarbage()", 0);
  db.call("MEMORY", "PURGE");
  // The slow log is bounded, but it fills at a rate that depends on the machine's load.
  db.call("SLOWLOG", "RESET");
  return { wasm: db.instance.door.memory, engine: infoField(db, "memory", "used_memory") };
}

/**
 * Returns false if an automatic rewrite has just begun, which can happen between any two commands.
 * @param {Cachelet} db
 */
function beginRewrite(db) {
  try {
    db.call("BGREWRITEAOF");
    return true;
  } catch (error) {
    if (!String(error).includes("rewriting already in progress")) throw error;
    return false;
  }
}

/** @param {Cachelet} db */
export async function compactLog(db) {
  const busy = ["aof_rewrite_in_progress", "aof_rewrite_scheduled", "rdb_bgsave_in_progress"];
  const finish = async () => {
    do {
      await sleep(1);
      await db.durable();
    } while (busy.some((name) => infoField(db, "persistence", name) > 0));
  };
  await finish();
  // A compaction is reported as complete before the old log is deleted. The second one waits for that.
  for (let round = 0; round < 2; round++) {
    while (!beginRewrite(db)) await finish();
    await finish();
  }
}

/**
 * The size that a store must never exceed. The log may reach twice its compaction threshold and keeps growing while it
 * is compacted. During that time the store holds two snapshots.
 * @param {Cachelet} db
 * @param {number} compacted the size of the store after compaction
 */
export function storeLimit(db, compacted) {
  const [minimum] = Object.values(db.configGet("auto-aof-rewrite-min-size"));
  return 3 * Math.max(Number(minimum), 2 * compacted) + 2 * compacted;
}
