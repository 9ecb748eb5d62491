// `close()` cancels the database's timers. No timer fires in these tests, so even the shortest leak is found.
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate } from "node:timers/promises";

/** The pending timers, each with the stack that created it. */
const pending = new Set();
globalThis.setTimeout = () => {
  const timer = { stack: new Error("pending timer").stack };
  pending.add(timer);
  return timer;
};
globalThis.clearTimeout = (timer) => pending.delete(timer);

// Cachelet captures the timer functions when it loads.
const { open } = await import("cachelet");
const { serve } = await import("cachelet/server");
const { memory } = await import("cachelet/storage/memory");

/** A memory store whose writes finish in a later task. */
function asyncMemory() {
  const store = memory().open();
  const asyncStore = {
    ...store,
    synchronous: false,
    get: async (name) => store.get(name),
    list: async (prefix) => store.list(prefix),
    write: (operations) => setImmediate().then(() => store.write(operations)),
    sync: () => setImmediate(),
    close: async () => store.close(),
  };
  return { description: store.description, open: async () => asyncStore };
}

/** Closes a database, and ticks it in place of its timers until then. */
async function close(db) {
  const closed = db.close();
  while (!db.instance.closed) {
    db.instance.tick();
    await setImmediate();
  }
  await closed;
}

const CASES = {
  async "a wait for an asynchronous store"() {
    await close(await open({ storage: asyncMemory() }));
  },
  async "a clock jump during a wait for the store"(t) {
    const db = await open({ storage: asyncMemory() });
    const closed = close(db);
    const { now } = Date;
    t.mock.method(Date, "now", () => now() + 5_000);
    await closed;
  },
  async "the flush of a page that is hidden"() {
    const db = await open({ storage: memory() });
    db.instance.persistence.flushEagerly();
    await close(db);
  },
  async "discarding an unreadable store"() {
    const objects = new Map([["manifest", new Uint8Array(64)]]);
    await close(await open({ storage: memory(objects), recover: "empty" }));
  },
  async "a large reply that yields to another connection"() {
    const db = await open();
    db.set("k", "x".repeat(2 << 20));
    const connect = () => db.instance.connect({ write: () => true, close() {} });
    connect();
    connect().receive(new TextEncoder().encode("GET k\r\n"));
    await close(db);
  },
  async "serve(), if the database closes first"() {
    const db = await open();
    const server = await serve(db, { port: "any", httpPort: "none", onLost: assert.fail });
    await close(db);
    await server.close();
  },
};

for (const [name, run] of Object.entries(CASES)) {
  test(`close() leaves no timer after ${name}`, async (t) => {
    pending.clear();
    await run(t);
    assert.deepEqual([...pending], []);
  });
}
