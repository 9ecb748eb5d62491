// State that is set up after loading a store must not divide the heap with a block that compaction cannot move.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { memory } from "../../dist/storage/memory.js";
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
