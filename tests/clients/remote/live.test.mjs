// What the stores of cachelet/live do only on a remote server: they track prefixes, and depend on ACL permissions.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { liveKey } from "cachelet/live";
import { connect } from "cachelet/remote";
import { listen } from "cachelet/server";
import { until } from "../../support/wait.mjs";

/** Starts a server and connects as a user with these ACL rules. */
async function start(t, ...rules) {
  const db = await open();
  db.call("ACL", "SETUSER", "app", "on", ">secret", "+@all", ...rules);
  const server = await listen(db, { host: "127.0.0.1", port: 0 });
  const client = await connect(`redis://app:secret@127.0.0.1:${server.port}`);
  t.after(async () => {
    await client.close();
    await server.close();
    await db.close();
  });
  function follow(key) {
    const store = liveKey(client, key);
    t.after(store.subscribe(() => {}));
    return store;
  }
  return { db, follow };
}

const shows = (store, data) => until(`the store shows ${data}`, () => store.get().data === data);

test("only the namespaces of the keys are tracked, and new ones are added", async (t) => {
  const { db, follow } = await start(t, "~*");
  const tracks = (count) =>
    until(`${count} prefixes are tracked`, () => db.info("stats").includes(`tracking_total_prefixes:${count}\r`));
  const stores = new Map();
  async function add(keys, prefixes) {
    for (const key of keys) stores.set(key, follow(key));
    for (const key of keys) await shows(stores.get(key), null);
    await tracks(prefixes);
    for (const key of stores.keys()) db.set(key, prefixes);
    for (const store of stores.values()) await shows(store, String(prefixes));
  }
  await add(["user:1", "user:2", "cart"], 2);
  await add(["user", "cart:items", "theme"], 3);
  // The empty prefix stands for all keys.
  await add(
    Array.from({ length: 40 }, (_, at) => `space${at}:key`),
    1,
  );
});

test("a forbidden key fails only its own store", async (t) => {
  const { db, follow } = await start(t, "~allowed");
  db.mset({ allowed: "yes", forbidden: "no" });
  const [allowed, forbidden] = [follow("allowed"), follow("forbidden")];
  await shows(allowed, "yes");
  await until("the store has the error", () => forbidden.get().error?.code === "NOPERM");
});

test("without permission to track, a store follows writes and flushes through notifications", async (t) => {
  const { db, follow } = await start(t, "~*", "&*", "-client|tracking");
  const store = follow("a[1]:key");
  await shows(store, null);
  db.set("a[1]:key", "value");
  await shows(store, "value");
  db.flushall();
  await shows(store, null);
});

test("without permission to subscribe either, a store reads once, warns, and recovers when it may track", async (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const { db, follow } = await start(t, "~*", "-client|tracking");
  db.set("key", "first");
  const store = follow("key");
  await shows(store, "first");
  assert.match(warn.mock.calls[0].arguments[0], /PSUBSCRIBE failed.*NOPERM/);
  db.set("key", "second");
  db.call("ACL", "SETUSER", "app", "+client|tracking");
  await shows(store, "second");
});
