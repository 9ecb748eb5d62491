// After `close()`, nothing is left for the leak detection of `Deno.test` to report.
import assert from "node:assert/strict";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { openShared } from "cachelet/deno";
import { connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { denoKV } from "cachelet/storage/deno-kv";
import { files } from "cachelet/storage/files";
import { until } from "../../support/wait.mjs";
import { intercept, newKv } from "./support.mjs";

function test(name, run) {
  async function fn() {
    using kv = await newKv();
    await run(kv);
  }
  Deno.test({ name, sanitizeOps: true, sanitizeResources: true, fn });
}

/** Each passes an async client to `use`, and closes everything. */
const CLIENTS = {
  async "openShared()"(kv, use) {
    await using db = await openShared("app", { kv });
    await use(db);
  },
  async "openShared() with shards and maxStale"(kv, use) {
    await using db = await openShared("app", { kv, shards: 4, maxStale: 1000 });
    await use(db);
  },
  async "open()"(_, use) {
    await using db = await open();
    await use(db.asyncClient());
  },
  async "open() with denoKV()"(kv, use) {
    await using db = await open({ storage: denoKV(kv) });
    await use(db.asyncClient());
  },
  async "open() with files()"(_, use) {
    await using db = await open({ storage: files(`${Deno.args[0]}/${crypto.randomUUID()}`) });
    await use(db.asyncClient());
  },
  async "connect()"(_, use) {
    await using db = await open();
    const server = await serve(db, { port: "any", httpPort: "none" });
    const client = await connect(`redis://127.0.0.1:${server.resp[0].port}`);
    await use(client);
    await client.close();
    await server.close();
  },
};

const USES = {
  nothing() {},
  "a write": (db) => db.set("k", 1, { ex: 100 }),
  "a write that is not awaited": (db) => void db.set("k", 1).catch(() => {}),
  "a large write": (db) => db.set("k", "x".repeat(1 << 20)),
  "a transaction": (db) => db.transaction("k", async (client, multi) => multi.set("k", (await client.get("k")) ?? 1)),
  "wrap()": (db) => createCache(db, { ttl: "1m" }).wrap("k", () => 1),
  async "a subscription"(db) {
    const received = Promise.withResolvers();
    await db.subscribe("news", received.resolve);
    await db.publish("news", "hello");
    await received.promise;
    // By the end of another wait, a shared database is watching KV.
    await db.blpop("jobs", 0.05);
  },
  async "a command that is still blocked"(db) {
    db.blpop("{b}jobs", 100).catch(() => {});
    await until(async () => (await db.info("clients")).includes("blocked_clients:1"));
  },
};

for (const [client, withClient] of Object.entries(CLIENTS))
  for (const [what, use] of Object.entries(USES)) test(`${client} closes after ${what}`, (kv) => withClient(kv, use));

test("a failed openShared() leaves no retry of another shard behind", async (kv) => {
  await (await openShared("app", { kv, shards: 2 })).close();
  let lists = 0;
  const denied = new Deno.errors.PermissionDenied("denied");
  const failing = intercept(kv, (kind, send) =>
    kind === "list" ? Promise.reject(lists++ === 13 ? denied : new Error("connection reset")) : send(),
  );
  await assert.rejects(openShared("app", { kv: failing }), /denied/);
});
