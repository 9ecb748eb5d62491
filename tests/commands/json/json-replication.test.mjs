// Cachelet and RedisJSON exchange documents by replication, by DUMP and RESTORE, and in RDB files.
// needs: redis-server, redis-json
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, test } from "node:test";
import { open, openSync } from "../../../dist/platform/node.js";
import { redisJsonServer } from "../../../scripts/servers.mjs";
import { generateRound } from "./generate.mjs";
import { folder, servedRedis } from "../../clients/_redis.mjs";
import { follow, served, standing, until } from "../../replication/servers.mjs";
import { succeeds } from "../../persistence/backup/transfer.mjs";

const { program, args } = await redisJsonServer();
const { redis, cachelet } = served(program);
const { redis: redisIn } = servedRedis(program);
const scratch = openSync();
after(() => scratch.close());

const [ours, theirs] = [await cachelet("--repl-diskless-sync-delay", 0), await redis(...args)];

const DOCUMENTS = {
  integer: "12",
  string: '"é\\n"',
  empty: "{}",
  numbers: "[18446744073709551615,-9223372036854775808,1.0,-0.0,1e16,1e-7]",
  deepest: "[".repeat(127) + "]".repeat(127),
  // Redis compresses this one, and sends the next one as it is.
  large: JSON.stringify(
    Array.from({ length: 8_000 }, (_, id) => ({ id, name: `user "${id}"`, tags: ["é😀", id / 4] })),
  ),
  incompressible: JSON.stringify(
    Array.from({ length: 9_000 }, (_, id) => ((id * 2654435761) % 2 ** 32).toString(36)).join(""),
  ),
  wide: JSON.stringify(Object.fromEntries(Array.from({ length: 5_000 }, (_, id) => [`member ${id}`, id]))),
};

const latin1 = (reply) => (reply instanceof Uint8Array ? Buffer.from(reply).toString("latin1") : String(reply));

async function documentsOf(server) {
  const keys = (await server.link.call("KEYS", "*")).map(String).sort();
  return Promise.all(
    keys.map(async (key) => [key, await server.call("JSON.GET", key), await server.call("PEXPIRETIME", key)]),
  );
}

/** Runs generated commands, each round on keys of its own. */
async function write(server, firstSeed) {
  for (let seed = firstSeed; seed < firstSeed + 40; seed++) {
    const { reset, commands } = generateRound(scratch, seed);
    // These have intentional differences, which tests/commands/json/differences.mjs describes.
    const isComparable = ([name, , path = "", power]) =>
      !(/DEL|FORGET/.test(name) && /[*,:?]|\.\./.test(path)) && !(name === "JSON.NUMPOWBY" && power === "-1");
    const rename = (word) => (/^(j\d|missing)$/.test(word) ? `${word}:${seed}` : word);
    const all = [...reset, ...commands].filter(([name]) => name.startsWith("JSON."));
    const end = all.findIndex((command) => !isComparable(command));
    await Promise.all(
      all.slice(0, end < 0 ? undefined : end).map((command) => server.link.ask(...command.map(rename))),
    );
  }
}

for (const [from, to] of [
  [ours, theirs],
  [theirs, ours],
]) {
  test(`${to.kind} restores the documents that ${from.kind} dumps`, async () => {
    for (const [key, text] of Object.entries(DOCUMENTS)) {
      await from.call("JSON.SET", key, "$", text);
      await to.call("RESTORE", key, 0, await from.link.call("DUMP", key), "REPLACE");
      assert.ok((await to.call("JSON.GET", key)) === Buffer.from(text).toString("latin1"), key);
    }
  });

  test(`${to.kind} replicates the documents of ${from.kind}`, async (t) => {
    await from.call("FLUSHALL");
    for (const [key, text] of Object.entries(DOCUMENTS)) await from.call("JSON.SET", key, "$", text);
    await from.call("EXPIRE", "wide", 1_000);
    await write(from, 1);
    await follow(to, from);
    t.after(() => to.call("REPLICAOF", "NO", "ONE"));
    await write(from, 100);
    const { master_repl_offset: offset } = await standing(from);
    await until("the replica has caught up", async () => +(await standing(to)).slave_repl_offset >= +offset);
    const expected = await documentsOf(from);
    assert.ok(expected.length > 200);
    assert.deepEqual(await documentsOf(to), expected);
  });
}

test("documents move through `cachelet export` and `cachelet import` in both directions", async () => {
  const [source, middle, directory] = [await redis(...args), await cachelet(), folder()];
  for (const [key, text] of Object.entries(DOCUMENTS)) await source.call("JSON.SET", key, "$", text);
  await source.call("EXPIRE", "large", 1_000);
  const expected = await documentsOf(source);

  await succeeds("export", join(directory, "theirs.rdb"), "-p", source.port);
  await succeeds("import", join(directory, "theirs.rdb"), "-p", middle.port);
  assert.deepEqual(await documentsOf(middle), expected);

  await succeeds("export", join(directory, "dump.rdb"), "-p", middle.port);
  const { link } = await redisIn(directory, ...args);
  assert.deepEqual(await documentsOf({ link, call: (...words) => link.call(...words).then(latin1) }), expected);
});

test("a replica without memory for a write receives it again instead of skipping it", async (t) => {
  const master = await cachelet("--repl-diskless-sync-delay", 0);
  const config = { "replica-read-only": "no" };
  const replica = await open({ memoryLimit: "16mb", replicaOf: `redis://127.0.0.1:${master.port}`, config });
  t.after(() => replica.close());
  await master.call("JSON.SET", "j", "$", JSON.stringify(Array(2_000).fill(0)));
  await until("it has the document", () => replica.exists("j"));
  replica.call("SETRANGE", "local", 8 << 20, "x");
  // The command is small, and stores 9 MB.
  await master.call("JSON.SET", "j", "$[*]", JSON.stringify("x".repeat(4_500)));
  await until("it asks again", async () => /sync_partial_ok:[1-9]/.test(await master.call("INFO", "stats")));
  replica.del("local");
  await until("it has the write", () => replica.call("JSON.STRLEN", "j", "$[-1]")[0] === 4_500);
});
