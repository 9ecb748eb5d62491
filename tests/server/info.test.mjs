// INFO fields and script clocks that need control over time, storage or a peer.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { exportRdb, importRdbSync } from "../../dist/redis-files/index.js";
import { memory } from "../../dist/storage/memory.js";
import { until } from "../support/wait.mjs";

const field = (db, name) => Number(new RegExp(`^${name}:(.*)\r`, "m").exec(db.info())[1]);

function openForTest(t, options) {
  const db = openSync(options);
  t.after(() => db.instance.close());
  return db;
}

function fill(db, count, value) {
  for (let index = 0; index < count; index++) db.set(`key:${index}`, value);
}

test("os.clock() follows the host's monotonic clock", (t) => {
  const db = openForTest(t, { now: () => 1_000_000 });
  let millis = 0;
  t.mock.method(performance, "now", () => (millis += 1000));
  assert.equal(db.eval("local start = os.clock() return tostring(os.clock() - start)", 0), "1");
});

test("a wait for os.clock() ends while the host's clock stands still, and os.clock() never goes back", (t) => {
  const db = openForTest(t, { now: () => 1_000_000 });
  const { now } = performance;
  // A mock would record every call.
  performance.now = () => 5;
  t.after(() => (performance.now = now));
  db.eval("local start = os.clock() while os.clock() - start < 0.03 do end", 0);
  assert.equal(db.eval("return os.clock() >= 0.03", 0), 1);
});

test("expired_stale_perc is the share of expiring keys that are overdue", (t) => {
  let now = 1_000_000;
  const db = openForTest(t, { now: () => now, config: { "enable-debug-command": "yes" } });
  db.call("DEBUG", "SET-ACTIVE-EXPIRE", 0);
  for (const [index, seconds] of [1, 100, 100, 100].entries()) db.set(`key:${index}`, 1, { ex: seconds });
  db.set("lasting", 1);
  now += 2000;
  assert.equal(field(db, "expired_stale_perc"), 25);
  assert.match(db.info("keyspace"), /avg_ttl=98000,/);
});

test("an import reports the keys that it loaded and those that had expired", (t) => {
  const source = openForTest(t, { now: () => 1_000_000 });
  fill(source, 2, "value");
  source.set("brief", 1, { ex: 1 });
  const target = openForTest(t, { now: () => 2_000_000 });
  importRdbSync(target, exportRdb(source));
  assert.deepEqual([field(target, "rdb_last_load_keys_loaded"), field(target, "rdb_last_load_keys_expired")], [2, 1]);
});

test("a running snapshot reports its progress", async (t) => {
  const db = openForTest(t, { storage: memory(), config: { appendonly: "no" } });
  fill(db, 20_000, "x".repeat(200));
  db.bgsave();
  const seen = [];
  const isFinished = () => {
    db.instance.tick();
    const text = db.info("persistence");
    const [, percent, done, total] = /fork_perc:(.*)\r\n.*processed:(.*)\r\n.*total:(.*)\r/.exec(text).map(Number);
    if (total > 0) assert.ok(total === 20_000 && Math.abs(percent - done / 200) < 0.01, text);
    seen.push(done);
    return text.includes("rdb_bgsave_in_progress:0");
  };
  await until(isFinished, { intervalMs: 1 });
  assert.ok(
    seen.some((done) => done > 0 && done < 20_000),
    String(seen),
  );
  assert.equal(field(db, "current_save_keys_total"), 0);
});

test("aof_rewrites_consecutive_failures counts until a rewrite succeeds", async (t) => {
  let isFull = false;
  const store = memory().open();
  const write = store.write.bind(store);
  store.write = (operations) => (isFull ? assert.fail("the disk is full") : write(operations));
  const db = openForTest(t, { storage: { description: "failing", open: () => store } });
  const rewrite = async () => {
    db.call("BGREWRITEAOF");
    await until(() => field(db, "aof_rewrite_in_progress") + field(db, "aof_rewrite_scheduled") === 0);
    return field(db, "aof_rewrites_consecutive_failures");
  };
  db.set("a", 1);
  await db.durable();
  assert.equal(await rewrite(), 0);
  isFull = true;
  assert.deepEqual([await rewrite(), await rewrite()], [1, 2]);
  isFull = false;
  assert.equal(await rewrite(), 0);
});

test("a replica reports async_loading during a full synchronization, and then the keys that it loaded", async (t) => {
  const master = openForTest(t);
  fill(master, 3, "value");
  const replica = openForTest(t);
  const seen = new Set();
  // Delivers the master's output byte by byte, and looks at the replica after each.
  replica.instance.join = (_host, _port, link) => {
    const deliver = (bytes) => {
      for (const byte of bytes) {
        link.receive(Uint8Array.of(byte));
        seen.add(field(replica, "async_loading"));
      }
    };
    const later = (work) => (bytes) => Boolean(setImmediate(work, bytes.slice()));
    const other = master.instance.connect({
      write: later((bytes) => replica.instance.closed || deliver(bytes)),
      close() {},
    });
    return { write: later((bytes) => other.receive(bytes)), close() {} };
  };
  replica.call("REPLICAOF", "master.test", 1);
  await until(() => replica.dbsize() === 3);
  assert.deepEqual([...seen], [0, 1]);
  assert.deepEqual([field(replica, "async_loading"), field(replica, "rdb_last_load_keys_loaded")], [0, 3]);
});

test("mem_cluster_links counts the buffers of the cluster bus", (t) => {
  const db = openForTest(t, { config: { "cluster-enabled": "yes" } });
  assert.equal(field(db, "mem_cluster_links"), 0);
  db.instance.connect({ write: () => true, close() {} }, { node: true }).receive(Buffer.from("RCmb"));
  assert.ok(field(db, "mem_cluster_links") > 0);
});
