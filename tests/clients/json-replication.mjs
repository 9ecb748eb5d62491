// Cachelet and RedisJSON exchange documents by replication and by DUMP and RESTORE.
// needs: redis-server, redis-json
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { redisJsonServer } from "../../scripts/servers.mjs";
import { generateRound } from "../js/oracle/json-generate.mjs";
import { follow, served, standing, until } from "./_replicas.mjs";

const { program, args } = await redisJsonServer();
const { redis, cachelet } = served(program);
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
    // These have intentional differences, which tests/js/oracle/json-differences.mjs describes.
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
