// `cachelet serve --maxstorage` beside Redis files that exceed `maxmemory`.
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { exportRdb } from "../../dist/rdb.js";
import { Raw, startServer } from "../clients/_server.mjs";
import { queueCommands, rdbOf } from "../persistence/backup/queues.mjs";
import { range, text } from "../persistence/maxstorage/place.mjs";

/** Both the large values and the small keys exceed memory. */
const KEYS = 16_000;
const commands = range(KEYS).map((at) => ["SET", `key:${at}`, text(at, at % 8 ? 900 : 20_000)]);

const source = openSync({ config: { "enable-debug-command": "yes" } });
for (const command of commands) source.call(...command);
const asResp = (words) => `*${words.length}\r\n${words.map((word) => `$${word.length}\r\n${word}\r\n`).join("")}`;
const FILES = { "dump.rdb": Buffer.concat([...exportRdb(source)]), "appendonly.aof": commands.map(asResp).join("") };

function directoryWith(t, name, contents = FILES[name]) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-import-"));
  t.after(() => rmSync(directory, { recursive: true, force: true }));
  writeFileSync(join(directory, name), contents);
  return directory;
}

const serve = (directory, policy = "allkeys-lru", maxstorage = "1gb") =>
  startServer({
    args: ["--dir", directory, "--maxstorage", maxstorage, "--maxmemory", "8mb", "--maxmemory-policy", policy],
  });

/** Starts a server, checks its keys and kills it. Returns whether it has imported them. */
async function startsWhole(directory, policy) {
  const server = await serve(directory, policy);
  try {
    const client = await Raw.open(server.port);
    const values = await Promise.all(commands.map(([, key]) => client.call("GET", key)));
    assert.equal(values.filter((value, at) => value === commands[at][2]).length, KEYS);
    return /Loading Redis data/.test(server.output());
  } finally {
    await server.stop("SIGKILL");
  }
}

for (const name of Object.keys(FILES)) {
  for (const policy of ["allkeys-lru", "noeviction"]) {
    test(`all keys of ${name} are imported once, with ${policy}`, async (t) => {
      const directory = directoryWith(t, name);
      assert.deepEqual([await startsWhole(directory, policy), await startsWhole(directory, policy)], [true, false]);
    });
  }
}

test("an import that has left only values is repeated whole", async (t) => {
  const directory = directoryWith(t, "dump.rdb");
  const store = join(directory, "cachelet-data");
  await startsWhole(directory);
  for (const name of readdirSync(store)) if (/^(?:manifest|chunk|log)/.test(name)) rmSync(join(store, name));
  assert.equal(await startsWhole(directory), true);
});

test("a truncated file leaves no values behind", async (t) => {
  const directory = directoryWith(t, "dump.rdb", FILES["dump.rdb"].subarray(0, -1000));
  await assert.rejects(serve(directory), /cannot load/);
  assert.ok(!readdirSync(join(directory, "cachelet-data")).some((name) => name.startsWith("value")));
});

test("without maxstorage, the server reports the keys that it evicts", async (t) => {
  const server = await serve(directoryWith(t, "dump.rdb"), "allkeys-lru", "0");
  await server.stop("SIGKILL");
  assert.match(server.output(), /Evicted \d+ keys/);
});

const queues = queueCommands(12_000, 1000);
source.call("FLUSHALL");
for (const command of queues) source.call(...command);
const QUEUE_FILES = { "dump.rdb": rdbOf(source), "appendonly.aof": queues.map(asResp).join("") };

for (const [name, contents] of Object.entries(QUEUE_FILES)) {
  test(`a list, a stream and a sorted set in ${name} may exceed maxmemory`, async (t) => {
    const directory = directoryWith(t, name, contents);
    const args = ["--dir", directory, "--maxstorage", "1gb", "--maxmemory", "4mb", "--enable-debug-command", "yes"];
    for (const imports of [true, false]) {
      const server = await startServer({ args });
      try {
        const client = await Raw.open(server.port);
        assert.ok(Number(/used_memory_peak:(\d+)/.exec(await client.call("INFO", "memory"))[1]) < 8 << 20);
        assert.equal(await client.call("DEBUG", "DIGEST"), source.call("DEBUG", "DIGEST"));
        assert.equal(/Loading Redis data/.test(server.output()), imports);
      } finally {
        await server.stop("SIGKILL");
      }
    }
  });
}
