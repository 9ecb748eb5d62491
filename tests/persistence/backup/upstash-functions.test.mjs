// Libraries whose functions have Upstash's flag allow-key-locking: REST and imports accept them, and Redis loads the result.
// needs: redis-server
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { Redis } from "@upstash/redis";
import { open, openSync } from "cachelet";
import { restHandler, upstashRequester } from "cachelet/http";
import { exportRdb, importRdb } from "cachelet/rdb";
import { files } from "cachelet/storage/files";
import { toRdb } from "../../../dist/redis-files/writer.js";
import { folder, Link, servedRedis } from "../../clients/_redis.mjs";
import { startServer } from "../../clients/_server.mjs";
import { until } from "../../support/wait.mjs";
import { startUpstash } from "./hosted.mjs";
import { run, succeeds } from "./transfer.mjs";

const { servers, redis } = servedRedis();

const LIBRARY = `#!lua name=quotas
local LOCKING, register = "allow-key-locking", redis.register_function
local function read(keys) return redis.call('GET', keys[1]) end
redis.register_function{function_name='add', callback=function(keys) return redis.call('INCR', keys[1]) end, flags={'allow-key-locking'}}
register{function_name='read', callback=read, description='größe', flags={
  LOCKING, -- before another flag
  'no-writes',
}}
redis.register_function('fail', function() error('on line 9') end)
-- It's a comment, and --[[ doesn't begin a longer one
--[=[ ]] nor does it's ]=] redis.register_function{function_name='texts', flags={LOCKING}, callback=function()
  return {'redis.register_function', "\\" redis.register_function", [==[]] redis.register_function]==]} end}`;

const listing = (code) => [["library_name", "quotas", "library_code", code].map((text) => Buffer.from(text))];
const codeIn = (db) => db.call("FUNCTION", "LIST", "WITHCODE")[0].library_code;

async function fileWith(code) {
  const chunks = [];
  for await (const chunk of toRdb([], new Map([["quotas", Buffer.from(code)]]))) chunks.push(chunk);
  return Buffer.concat(chunks);
}

function database(t) {
  const db = openSync();
  t.after(() => db.close());
  return db;
}

function assertWorks(db) {
  const count = db.call("FCALL", "add", 1, "count");
  assert.equal(db.call("FCALL_RO", "read", 1, "count"), String(count));
  assert.throws(() => db.call("FCALL_RO", "add", 1, "count"), /write flag/);
  const texts = ["", '" ', "]] "].map((prefix) => `${prefix}redis.register_function`);
  assert.deepEqual(db.call("FCALL", "texts", 0), texts);
  assert.throws(() => db.call("FCALL", "fail", 0), /user_function:9: on line 9/);
}

const post = (db, path, body) =>
  restHandler(db, { token: null })(new Request(`http://localhost${path}`, { method: "POST", body })).then((response) =>
    response.json(),
  );

test("every REST route and an import store the same code, which is converted only once", async (t) => {
  const imported = database(t);
  await importRdb(imported, await fileWith(LIBRARY));
  assertWorks(imported);
  for (const code of [LIBRARY, codeIn(imported)])
    for (const [path, body] of [
      ["/", JSON.stringify(["function", "load", code])],
      ["/function/load/replace", code],
      ["/pipeline", JSON.stringify([["FUNCTION", "LOAD", "REPLACE", code]])],
      ["/multi-exec", JSON.stringify([["FUNCTION", "LOAD", code]])],
    ]) {
      const db = database(t);
      assert.deepEqual([await post(db, path, body)].flat(), [{ result: "quotas" }], path);
      assert.equal(codeIn(db), codeIn(imported), path);
    }
});

test("other clients get Redis' error, other flags stay unknown, and other libraries stay unchanged", async (t) => {
  const db = database(t);
  assert.throws(() => db.call("FUNCTION", "LOAD", LIBRARY), /unknown flag given/);
  const unknown = LIBRARY.replace("no-writes", "no-such");
  assert.match((await post(db, "/function/load", unknown)).error, /unknown flag given/);
  await assert.rejects(importRdb(db, await fileWith(unknown)), /unknown flag given/);
  const plain = "#!lua name=quotas\n-- without allow-key-locking\nredis.register_function('f', function() end)";
  await post(db, "/function/load", plain);
  assert.equal(codeIn(db), plain);
  const imported = database(t);
  await importRdb(imported, await fileWith(plain));
  assert.equal(codeIn(imported), plain);
});

for (const [name, load] of Object.entries({
  "a requester": (db) => new Redis(upstashRequester(db)).functions.load({ code: LIBRARY }),
  "an import": async (db) => importRdb(db, await fileWith(LIBRARY)),
  "an async client's import": async (db) => importRdb(db.asyncClient(), await fileWith(LIBRARY)),
}))
  test(`a library from ${name} survives a restart, and Redis loads its export`, async (t) => {
    const [storage, directory] = [folder(), folder()];
    const first = await open({ storage: files(storage) });
    await load(first);
    await first.close();
    const db = await open({ storage: files(storage) });
    t.after(() => db.close());
    assertWorks(db);
    writeFileSync(join(directory, "dump.rdb"), Buffer.concat([...exportRdb(db)]));
    const { link } = await redis(directory);
    assert.equal(await link.call("FCALL", "add", 1, "count"), 2);
    assert.equal(String(await link.call("FCALL_RO", "read", 1, "count")), "2");
    assert.match((await link.ask("FCALL", "fail", 0)).message, /user_function:9: on line 9/);
  });

test("Redis replicates a library that REST has loaded", async () => {
  const master = await startServer({ args: ["--http-token", "secret"] });
  servers.push(master);
  const { link } = await redis(folder(), "--replicaof", "127.0.0.1", String(master.port));
  await until(async () => String(await link.call("INFO", "replication")).includes("master_link_status:up"));
  await new Redis({ url: master.url, token: "secret" }).functions.load({ code: LIBRARY });
  await until("the function arrives", async () => (await link.ask("FCALL_RO", "read", 1, "count")) === null);
});

test("a live import and an export from Upstash keep the library", async (t) => {
  const [source, target] = await Promise.all([redis(folder()), redis(folder())]);
  const intercept = ([name], forward) => (name === "FUNCTION" ? listing(LIBRARY) : forward());
  const { url } = await startUpstash(source.port, { token: "secret", intercept });
  const file = join(folder(), "copy.rdb");
  for (const args of [
    ["import", url, "-h", "127.0.0.1", "-p", target.port],
    ["export", url, file],
  ]) {
    const { status, output } = await run(args, { CACHELET_SOURCE_TOKEN: "secret" });
    assert.equal(status, 0, output);
  }
  assert.equal(await target.link.call("FCALL", "add", 1, "count"), 1);
  assert.ok(readFileSync(file).includes("redis_register_function"));
  const db = database(t);
  await importRdb(db, readFileSync(file));
  assertWorks(db);
});

test("cachelet import sends a file's library to a server", async (t) => {
  const server = await startServer();
  servers.push(server);
  const file = join(folder(), "upstash.rdb");
  writeFileSync(file, await fileWith(LIBRARY));
  await succeeds("import", file, "-h", "127.0.0.1", "-p", server.port);
  const link = await Link.open(server.port);
  t.after(() => link.close());
  assert.equal(await link.call("FCALL", "add", 1, "count"), 1);
});
