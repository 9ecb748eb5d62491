// State that is created in a full heap must not divide the heap with a block that compaction cannot move.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open, openSync } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
import { until } from "../support/wait.mjs";
import { info } from "./support/state.mjs";
import { MB } from "./support/values.mjs";

/** Modules keep their own copies of settings. An empty string would allocate nothing, so each gets a value. */
function setEveryParameter(db) {
  // The buffer of a long reply cannot move either, so another database lists the parameters.
  using other = openSync();
  const values = { ...other.configGet("*"), save: "900 1", "notify-keyspace-events": "KEA" };
  const accepted = Object.entries(values).filter(([name, value]) => {
    try {
      return db.configSet({ [name]: value || "127.0.0.1" });
    } catch (error) {
      assert.match(error.message, /^ERR CONFIG SET failed/);
      return false;
    }
  });
  const names = accepted.map(([name]) => name);
  for (const name of ["masterauth", "requirepass", "save", "cluster-announce-hostname"])
    assert.ok(names.includes(name), name);
}

const STEPS = {
  "reading statistics": (instance) => instance.stats(),
  "storing settings": ({ door }) => door.rarely((engine) => engine.set_settings_store(() => {})),
  "announcing a port": ({ door }) => door.rarely((engine) => engine.set_host_parameter("port\n6379")),
  "setting every parameter": (_, db) => setEveryParameter(db),
};

for (const [name, step] of Object.entries(STEPS))
  test(`${name} in a half-full database leaves the heap in one piece`, (t) => {
    const db = openSync({ memoryLimit: 16 * MB, storage: memory(), config: { appendonly: "no", save: "" }, seed: 1 });
    t.after(() => db.close());
    for (let index = 0; index < 7000; index++) db.set(`page:${index}`, "x".repeat(1000));
    // These take the small holes.
    for (let index = 0; index < 10_000; index++) db.set(`${index}`, "");
    t.mock.method(console, "warn", () => {});
    step(db.instance, db);
    db.flushall();
    assert.equal(db.setrange("large", 10 * MB - 1, "x"), 10 * MB);
  });

const KEYS = 7000;
const hashOf = (index, version) => ({ version, page: `${index} `.repeat(500).slice(0, 1000) });

test("the copies of a running snapshot move aside, and the snapshot stays intact", async () => {
  const options = { memoryLimit: 16 * MB, storage: memory(), config: { appendonly: "no", save: "" }, seed: 1 };
  const db = await open(options);
  for (let index = 0; index < KEYS; index++) {
    db.hset(`hash:${index}`, hashOf(index, "old"));
    db.set(`hole:${index}`, "x".repeat(index % 10 === 0 ? 1200 : 700));
  }
  for (let index = 0; index < KEYS; index++) db.del(`hole:${index}`);
  db.call("BGSAVE");
  // Their copies fit only in the larger holes, which lie all over the heap.
  for (let index = 0; index < KEYS; index += 10) db.hset(`hash:${index}`, { version: "new" });
  assert.equal(db.setrange("large", 3 * MB - 1, "x"), 3 * MB);
  assert.equal(Number(info(db, "stats").active_defrag_misses), 0);

  await until("the snapshot is saved", () => Number(info(db, "persistence").rdb_bgsave_in_progress) === 0);
  await db.close();
  await using saved = await open(options);
  assert.equal(saved.dbsize(), KEYS);
  for (let index = 0; index < KEYS; index++)
    assert.deepEqual({ ...saved.hgetall(`hash:${index}`) }, hashOf(index, "old"));
});
