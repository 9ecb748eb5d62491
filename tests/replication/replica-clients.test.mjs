// An in-process database that replicates a Redis server. Reads are local. Writes are forwarded to the master, and are
// visible locally when their promise resolves.
// needs: redis-server
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { join } from "node:path";
import { test } from "node:test";
import { promisify } from "node:util";
import { open, openSync } from "../../dist/platform/node.js";
import { served, until } from "./servers.mjs";
import { root } from "../clients/_server.mjs";

const { redis } = served();

test("writes go to the master, and are visible locally when their promise resolves", async () => {
  const master = await redis();
  await master.call("CONFIG", "SET", "requirepass", "se:cret");
  await master.call("SET", "before", "1");
  const db = await open({ replicaOf: `redis://:${encodeURIComponent("se:cret")}@127.0.0.1:${master.port}` });
  assert.equal(db.get("before"), "1");
  assert.throws(() => db.set("a", 1), { code: "READONLY" });
  const client = db.asyncClient();
  for (let i = 1; i <= 50; i++) {
    assert.equal(await client.incr("n"), i);
    assert.equal(db.get("n"), String(i));
  }
  assert.deepEqual(await client.multi().set("a", 1).get("a").incr("a").exec(), ["OK", "1", 2]);
  assert.deepEqual(await client.pipeline().get("a").del("a").get("a").exec(), ["2", 1, null]);
  assert.deepEqual(await client.binary().getdel("before"), new TextEncoder().encode("1"));
  assert.equal(db.exists("before"), 0);
  await assert.rejects(client.lpush("n", 1), { code: "WRONGTYPE" });
  await client.select(2);
  await client.set("there", 2);
  await client.select(0);
  await master.call("SELECT", 2);
  assert.equal(await master.call("GET", "there"), "2");
  assert.ok(db.lag() < 60_000);
  await db.close();
});

test("blocking commands and WATCH run on the master", async () => {
  const master = await redis();
  const db = await open({ replicaOf: `redis://127.0.0.1:${master.port}` });
  const [client, other] = [db.asyncClient(), db.client().asyncClient()];
  const waiting = client.blpop("jobs", 0);
  await master.call("RPUSH", "jobs", "one");
  assert.deepEqual(await waiting, ["jobs", "one"]);
  assert.equal(db.exists("jobs"), 0);
  await assert.rejects(client.blpop("jobs", 0, { signal: AbortSignal.timeout(20) }), { name: "TimeoutError" });
  let tries = 0;
  const replies = await client.transaction("n", async (reader, multi) => {
    const seen = Number(await reader.get("n"));
    if (tries++ === 0) await other.set("n", 5);
    return multi.set("n", seen + 1);
  });
  assert.deepEqual([replies, tries, db.get("n")], [["OK"], 2, "6"]);
  await db.close();
});

test("a replica receives published messages, and reconnects to its master", async () => {
  const master = await redis();
  const db = await open({ replicaOf: `redis://127.0.0.1:${master.port}` });
  const heard = [];
  db.subscribe("news", ({ message }) => heard.push(message));
  await db.asyncClient().publish("news", "1");
  await until("the message is heard", () => heard.length === 1);
  await master.call("CLIENT", "KILL", "TYPE", "replica");
  await db.asyncClient().set("a", 1);
  assert.equal(db.get("a"), "1");
  await db.close();
});

test("replicaOf rejects an invalid URL, and is not supported by openSync()", async () => {
  await assert.rejects(
    open({ replicaOf: "http://:secret@127.0.0.1:1" }),
    (error) => error instanceof RangeError && !error.message.includes("secret"),
  );
  assert.throws(() => openSync({ replicaOf: "redis://127.0.0.1:1" }), TypeError);
});

test("open() reports why the first synchronization did not finish", async () => {
  const [guarded, slow] = await Promise.all([redis(), redis()]);
  await guarded.call("CONFIG", "SET", "requirepass", "secret");
  await slow.call("CONFIG", "SET", "repl-diskless-sync", "yes", "repl-diskless-sync-delay", "600");
  await Promise.all([
    assert.rejects(
      open({ replicaOf: `redis://:wrong@127.0.0.1:${guarded.port}` }),
      /seconds\. Last error: .*WRONGPASS/,
    ),
    assert.rejects(open({ replicaOf: `redis://127.0.0.1:${slow.port}` }), /did not finish within 10 seconds\. Check/),
  ]);
});

test("replicaOf works in Deno", async () => {
  const master = await redis();
  const program = `import { open } from "${import.meta.resolve("../../dist/platform/deno.js")}";
    const db = await open({ replicaOf: "redis://127.0.0.1:${master.port}" });
    await db.asyncClient().set("a", "b");
    console.log(db.get("a"));
    await db.close();`;
  const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");
  const { stdout } = await promisify(execFile)(deno, ["eval", "--quiet", program]);
  assert.equal(stdout, "b\n");
  assert.equal(await master.call("GET", "a"), "b");
});
