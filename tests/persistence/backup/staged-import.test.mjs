// `cachelet import` of an RDB file that it does not hold in memory: it verifies in one pass, and sends in another.
// needs: redis-server
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { KeyIndex } from "../../../dist/cli/transfer/key-index.js";
import { toRdb } from "../../../dist/redis-files/writer.js";
import { encodeCommand } from "../../../dist/resp/codec.js";
import { openSync } from "../../../dist/platform/node.js";
import { folder, servedRedis } from "../../clients/_redis.mjs";
import { cli } from "../../clients/_server.mjs";
import { runsAllCases, sampledTest } from "../../memory/support/selection.mjs";
import { addLargeKey, addSmallKeys, fileOf, MB, noiseSource, stateOfFile } from "./large-keys.mjs";
import { library } from "./sample-data.mjs";
import { fails, succeeds } from "./transfer.mjs";

const test = sampledTest(/leaves the target unchanged/, /key index/);

const { redis } = servedRedis();

/** More than one stage, and more than a spool holds in memory. */
const KEYS = 6_000;

const sample = fileOf((db) => {
  db.call("FUNCTION", "LOAD", library());
  addSmallKeys(db, KEYS);
  db.select(2);
  addLargeKey(db, "hash", MB);
});

function saved(...parts) {
  const path = join(folder(), "dump.rdb");
  writeFileSync(path, Buffer.concat(parts));
  return path;
}

/** A file whose keys are `names`, in that order. */
async function fileWith(names) {
  const db = openSync();
  db.set("key", noiseSource()());
  const payload = db.binary().call("DUMP", "key");
  await db.close();
  const chunks = [];
  const items = names.map((name) => ({ db: 0, key: Buffer.from(name), expireAt: "0", payload }));
  for await (const chunk of toRdb([items], new Map())) chunks.push(chunk);
  return saved(...chunks);
}

const numbered = (count) => Array.from({ length: count }, (_, at) => `key:${at}`);

test("damage at the end of a large file leaves the target unchanged", async () => {
  const { link, port } = await redis();
  await fails(/checksum/i, "import", saved(sample.subarray(0, -1), Buffer.of(sample.at(-1) ^ 1)), "-p", port);
  await fails(/duplicate key "key:0"/, "import", await fileWith([...numbered(KEYS), "key:0"]), "-p", port);
  assert.deepEqual([await link.call("DBSIZE"), await link.call("FUNCTION", "LIST")], [0, []]);
});

test("a large file is imported from standard input, and leaves no temporary file", async () => {
  const { link, port, dir } = await redis();
  const env = { ...process.env, TMPDIR: folder() };
  const done = spawnSync(process.execPath, [cli, "import", "-", "-p", port], { input: sample, env, encoding: "utf8" });
  assert.equal(done.stdout + done.stderr, `${KEYS + 1} keys imported into 127.0.0.1:${port}\n`);
  assert.deepEqual(readdirSync(env.TMPDIR), []);
  await link.call("SAVE");
  assert.deepEqual(stateOfFile(join(dir, "dump.rdb")), stateOfFile(sample));
  assert.equal((await link.call("FUNCTION", "LIST")).length, 1);
});

test("a pipe with a name is imported, even without a temporary directory", async () => {
  const { port } = await redis();
  const env = { ...process.env, TMPDIR: join(folder(), "missing") };
  const script = 'cat "$1" | "$2" "$3" import /dev/stdin -p "$4"';
  const done = spawnSync("sh", ["-c", script, "sh", saved(sample), process.execPath, cli, port], { env });
  assert.match(`${done.stdout}${done.stderr}`, /^6001 keys imported[^]*cannot create a temporary file/);
});

test("commands after large RDB data change its first keys", async () => {
  const { link, port } = await redis();
  const renames = numbered(50).map((key) => encodeCommand(["RENAME", key, `renamed:${key}`]));
  await succeeds("import", saved(sample, ...renames), "-p", port);
  assert.deepEqual([await link.call("DBSIZE"), (await link.call("KEYS", "renamed:*")).length], [KEYS, 50]);
});

test("a large file is merged into a data directory", async () => {
  const storage = folder();
  await succeeds("import", await fileWith(["key:0"]), "--storage", storage);
  await succeeds("import", saved(sample), "--storage", storage, "--replace");
  const file = join(folder(), "backup.rdb");
  await succeeds("export", file, "--storage", storage);
  assert.deepEqual(stateOfFile(file), stateOfFile(sample));
});

test("memory levels off as the file grows", { skip: process.platform !== "linux" }, async () => {
  const { port } = await redis();
  // Unlike maxRSS, VmHWM does not include the memory of this process before exec().
  const code = `import { readFileSync } from "node:fs";
    process.on("exit", () => console.log(parseInt(readFileSync("/proc/self/status", "utf8").split("VmHWM:")[1])));`;
  const hook = `data:text/javascript,${encodeURIComponent(code)}`;
  const peakOf = async (keys) => {
    const args = ["--import", hook, cli, "import", await fileWith(numbered(keys))];
    const { status, stdout } = spawnSync(process.execPath, [...args, "--replace", "-p", port], { encoding: "utf8" });
    assert.equal(status, 0);
    return (1024 * Number(stdout.trim().split("\n").at(-1))) / MB;
  };
  const [small, large] = [await peakOf(30_000), await peakOf(150_000)];
  assert.ok(large < small + 60, `120 MB more data raised the peak from ${small} to ${large} MB`);
});

test("the key index knows every key after it has grown", () => {
  // The long form outgrows the memory of a spool.
  const keys = numbered(runsAllCases ? 300_000 : 5_000).map((name) => Buffer.from(name));
  const index = new KeyIndex();
  assert.ok(keys.every((key) => index.add(0, key)));
  assert.ok(keys.every((key) => !index.add(0, key) && !index.has(1, key)));
  index.close();
});
