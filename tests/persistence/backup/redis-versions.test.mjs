// Exports from Redis 6, Redis 8 and Valkey 9 load in the same kind of server, and in Cachelet.
// needs: redis6-server, redis8-server, valkey-server
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { describe, test } from "node:test";
import { openSync } from "../../../dist/platform/node.js";
import { importRdb } from "../../../dist/rdb.js";
import { referenceServer } from "../../../scripts/servers.mjs";
import { folder, servedRedis } from "../../clients/_redis.mjs";
import { fails, LIBRARY, succeeds } from "./transfer.mjs";

const start = {};
for (const name of ["redis6", "redis8", "valkey"]) start[name] = servedRedis(await referenceServer(name)).redis;

const EXPIRE_AT = 4_000_000_000_000;

async function exported(server) {
  const directory = folder();
  await succeeds("export", join(directory, "dump.rdb"), "-p", server.port);
  return { directory, file: join(directory, "dump.rdb") };
}

describe("exports of other servers", { concurrency: true }, () => {
  for (const [name, signature] of [
    ["redis8", "REDIS0014"],
    ["valkey", "VALKEY080"],
  ]) {
    test(name, async () => {
      const server = await start[name]();
      await server.link.call("SET", "string", "v", "PXAT", EXPIRE_AT);
      await server.link.call("HSET", "hash", "lasting", 1, "expiring", 2);
      await server.link.call("HPEXPIREAT", "hash", EXPIRE_AT, "FIELDS", 1, "expiring");
      await server.link.call("XADD", "stream", "1-1", "f", "v");
      await server.link.call("FUNCTION", "LOAD", LIBRARY);
      const { directory, file } = await exported(server);
      const bytes = readFileSync(file);
      assert.equal(bytes.toString("latin1", 0, 9), signature);

      const db = openSync();
      await importRdb(
        db,
        Array.from(bytes, (byte) => Uint8Array.of(byte)),
      );
      for (const copy of [(await start[name](directory)).link, db]) {
        assert.equal(await copy.call("PEXPIRETIME", "string"), EXPIRE_AT);
        assert.deepEqual(await copy.call("HPEXPIRETIME", "hash", "FIELDS", 2, "lasting", "expiring"), [-1, EXPIRE_AT]);
        assert.equal(await copy.call("XLEN", "stream"), 1);
        assert.equal((await copy.call("FCALL", "hello", 0)).length, 2);
      }
      assert.equal((await importRdb(db, bytes, { match: "string" })).existing, 1);
      await db.close();
    });
  }

  test("redis6, with and without keys", async () => {
    const server = await start.redis6();
    assert.equal(await (await start.redis6((await exported(server)).directory)).link.call("DBSIZE"), 0);
    await server.link.call("SET", "a", "1", "EX", 10_000);
    assert.ok((await (await start.redis6((await exported(server)).directory)).link.call("TTL", "a")) > 9_000);
  });

  test("keys of unsupported types are skipped only on request", async () => {
    const server = await start.redis8();
    await server.link.call("SET", "a", "1");
    for (const key of ["first", "second"]) await server.link.call("ARSET", key, 0, "x");
    const { directory, file } = await exported(server);
    assert.equal(await (await start.redis8(directory)).link.call("DBSIZE"), 3);
    const storage = folder();
    await fails(
      /unsupported type 'array'.* at key "(?:first|second)"\. Use --skip-unsupported/,
      "import",
      file,
      "--storage",
      storage,
    );
    const output = await succeeds("import", file, "--storage", storage, "--skip-unsupported");
    assert.match(output, /holds 1 keys[^]*skipped 2 keys of unsupported type array/);
    const db = openSync();
    assert.deepEqual((await importRdb(db, readFileSync(file), { skipUnsupported: true })).skipped, { array: 2 });
    await db.close();
  });
});
