// Backups of clusters and data directories with `cachelet export` and `cachelet import`.
// needs: redis-server
import assert from "node:assert/strict";
import {
  cpSync,
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { once } from "node:events";
import { connect, createServer } from "node:net";
import { join } from "node:path";
import { describe, test } from "node:test";
import { keySlot } from "../../../dist/client/scatter.js";
import { open, openSync } from "../../../dist/platform/node.js";
import { files } from "../../../dist/storage/files.js";
import { until } from "../../support/wait.mjs";
import { folder, Link, servedRedis } from "../../clients/_redis.mjs";
import { freePort, startServer } from "../../clients/_server.mjs";
import { fails, LIBRARY, run, sampleFile, snapshotOf, succeeds, summaryOf } from "./transfer.mjs";

const { servers, redis } = servedRedis();
const text = (reply) => Buffer.from(reply).toString();

const KEYS = 3_000;
const sample = join(folder(), "sample.rdb");
writeFileSync(sample, sampleFile(KEYS));
const expected = summaryOf(sample);

async function exported(...args) {
  const file = join(folder(), "backup");
  await succeeds("export", file, ...args);
  return summaryOf(file);
}

/** Checks that an export fails, and that the previous backup survives. */
async function exportFails(message, ...args) {
  const directory = folder();
  const file = join(directory, "backup.rdb");
  writeFileSync(file, "previous");
  await fails(message, "export", file, ...args);
  assert.deepEqual([readdirSync(directory), readFileSync(file, "utf8")], [["backup.rdb"], "previous"]);
}

describe("clusters", { concurrency: true }, () => {
  test("a --workers server with replicas, running and stopped", async () => {
    const storage = folder();
    const start = async () => {
      const args = ["--storage", storage, "--cluster-replicas", "1", "--cluster-port", String(await freePort(4))];
      const server = await startServer({ workers: 4, args });
      servers.push(server);
      return server;
    };
    let server = await start();
    const output = await succeeds("import", sample, "-p", server.port + 1, "--progress");
    assert.match(output, /3000 keys imported into the cluster at[^]*into the cluster at \S+ {2}\[#{20}\] 100 %/);
    await fails(/holds 3000 keys/, "import", sample, "-p", server.port);
    assert.deepEqual(await exported("-p", server.port + 3), expected);
    await exportFails(/is open in process/, "--storage", storage);
    await exportFails(/is one node of a cluster/, "-u", server.url);
    await server.stop();

    const before = snapshotOf(storage);
    assert.deepEqual(await exported("--storage", storage), expected);
    assert.deepEqual(snapshotOf(storage), before);

    const larger = join(folder(), "larger.rdb");
    writeFileSync(larger, sampleFile(2 * KEYS));
    await fails(/holds 3000 keys/, "import", larger, "--storage", storage);
    assert.match(await succeeds("import", larger, "--storage", storage, "--replace"), /holds 6000 keys/);
    server = await start();
    assert.deepEqual(await exported("-p", server.port, "--aof"), summaryOf(larger));
    let copies = 0;
    for (let worker = 0; worker < 4; worker++) {
      const link = await Link.open(server.port + worker);
      copies += await link.call("DBSIZE");
      assert.equal((await link.call("FUNCTION", "LIST")).length, 1);
      link.close();
    }
    assert.equal(copies, 2 * 6_000);
    await server.stop();

    rmSync(join(storage, "worker-2"), { recursive: true });
    await exportFails(/no worker in .* owns slot 8192/, "--storage", storage);
  });

  test("a Redis Cluster whose slots move", async () => {
    const start = async (first, last) => {
      const bus = await freePort();
      const node = await redis(folder(), "--cluster-enabled", "yes", "--cluster-port", bus);
      await node.link.call("CLUSTER", "ADDSLOTSRANGE", first, last);
      return { ...node, bus, id: text(await node.link.call("CLUSTER", "MYID")) };
    };
    const nodes = [await start(0, 8191), await start(8192, 16383)];
    await nodes[0].link.call("CLUSTER", "MEET", "127.0.0.1", nodes[1].port, nodes[1].bus);
    for (const { link } of nodes)
      await until(async () => text(await link.call("CLUSTER", "INFO")).includes("state:ok"));

    const slot = keySlot("key:1");
    let [from, to] = slot < 8192 ? nodes : nodes.toReversed();
    const beginMove = async () => {
      await to.link.call("CLUSTER", "SETSLOT", slot, "IMPORTING", from.id);
      await from.link.call("CLUSTER", "SETSLOT", slot, "MIGRATING", to.id);
    };
    const endMove = async () => {
      const keys = await from.link.call("CLUSTER", "GETKEYSINSLOT", slot, 100);
      if (keys.length > 0) await from.link.call("MIGRATE", "127.0.0.1", to.port, "", 0, 60_000, "KEYS", ...keys);
      for (const { link } of [to, from]) await link.call("CLUSTER", "SETSLOT", slot, "NODE", to.id);
      [from, to] = [to, from];
    };

    // The import follows ASK, and the export refuses to guess.
    await beginMove();
    await succeeds("import", sample, "-p", from.port);
    assert.equal(await from.link.call("CLUSTER", "COUNTKEYSINSLOT", slot), 0);
    for (const { link } of nodes) assert.equal(text(await link.call("FCALL", "hello", 0)), "hi");
    await exportFails(new RegExp(`slot ${slot} is being migrated.*--wait`), "-p", from.port, "--wait", 0);
    await endMove();

    // Whichever master is scanned first, one pass misses the slot: it leaves the seed node just before that is scanned,
    // and returns with the last page.
    const seed = from;
    let moves = 0;
    const move = () => (moves++, beginMove().then(endMove));
    const proxy = await startProxy(seed.port, {
      request: (bytes) => moves === 0 && bytes.includes("SCAN") && move(),
      reply: (bytes) => moves === 1 && bytes.includes("*2\r\n$1\r\n0\r\n*") && move(),
    });
    assert.deepEqual(await exported("-p", proxy.address().port), expected);
    assert.equal(moves, 2);
    proxy.close();

    const twoDatabases = join(folder(), "two.rdb");
    writeFileSync(
      twoDatabases,
      sampleFile(2, (db) => db.move("key:1", 3)),
    );
    await fails(
      /SELECT is not allowed in cluster mode \(database 3\)/,
      "import",
      twoDatabases,
      "-p",
      seed.port,
      "--replace",
    );
    await to.link.call("FUNCTION", "LOAD", "REPLACE", `${LIBRARY} -- changed`);
    await exportFails(/different versions of function library "greetings"/, "-p", seed.port);
    await to.stop();
    await exportFails(new RegExp(`cannot use master 127.0.0.1:${to.port}`), "-p", seed.port);
  });
});

/** A proxy that awaits a callback before it forwards each piece of a request or a reply. */
async function startProxy(port, { request, reply }) {
  const forward = async (source, target, before) => {
    for await (const bytes of source) {
      await before(bytes);
      target.write(bytes);
    }
    target.end();
  };
  const proxy = createServer((client) => {
    const server = connect(port, "127.0.0.1");
    void forward(client, server, request);
    void forward(server, client, reply);
  });
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  return proxy;
}

describe("data directories", { concurrency: true }, () => {
  test("one without a store is refused and left alone", async () => {
    const directory = folder();
    await exportFails(/contains no Cachelet data/, "--storage", directory);
    assert.deepEqual(readdirSync(directory), []);
    // A store that has never saved or logged anything.
    await openSync({ storage: files(directory), config: { save: "", appendonly: "no" } }).close();
    await exportFails(/contains no Cachelet data/, "--storage", directory);
  });

  test("a copy of a live one opens, and the original stays locked", async () => {
    const [live, copy] = [folder(), folder()];
    const db = openSync({ storage: files(live) });
    db.set("a", "1");
    await db.durable();
    cpSync(live, copy, { recursive: true, preserveTimestamps: true });
    const before = snapshotOf(copy);
    assert.equal((await exported("--storage", copy)).keys, 1);
    assert.deepEqual(snapshotOf(copy), before);
    const copied = openSync({ storage: files(copy) });
    assert.equal(copied.get("a"), "1");
    const alias = join(folder(), "alias");
    symlinkSync(live, alias);
    for (const path of [live, alias, copy])
      assert.throws(() => openSync({ storage: files(path) }), /is open in process/);
    await Promise.all([db.close(), copied.close()]);
  });

  test(
    "an export keeps the destination's permissions and symbolic link",
    { skip: process.platform === "win32" },
    async () => {
      const [directory, storage] = [folder(), folder()];
      const [file, link] = [join(directory, "private.rdb"), join(directory, "latest.rdb")];
      writeFileSync(file, "previous", { mode: 0o600 });
      symlinkSync(file, link);
      await succeeds("import", sample, "--storage", storage);
      await succeeds("export", link, "--storage", storage);
      assert.deepEqual(
        [summaryOf(file), statSync(file).mode & 0o777, lstatSync(link).isSymbolicLink()],
        [expected, 0o600, true],
      );
    },
  );

  test("more than 16 databases can be imported and exported", async () => {
    const [file, storage] = [join(folder(), "many.rdb"), folder()];
    writeFileSync(
      file,
      sampleFile(10, (db) => db.move("key:1", 31)),
    );
    assert.match(await succeeds("import", file, "--storage", storage), /--databases 32/);
    assert.deepEqual(await exported("--storage", storage), summaryOf(file));
    await openSync({ storage: files(storage), databases: 32 }).close();
  });

  test("opening with too few databases names the option and discards nothing", async () => {
    const writes = [
      (db) => (db.select(31), db.set("a", "1")),
      (db) => (db.select(31), db.set("a", "1"), db.call("SAVE")),
      (db) => (db.set("a", "1"), db.move("a", 31)),
      (db) => (db.set("a", "1"), db.call("SAVE"), db.call("COPY", "a", "a", "DB", 31)),
      (db) => (db.set("a", "1"), db.swapdb(0, 31)),
    ];
    for (const write of writes) {
      const storage = files(folder());
      const db = openSync({ storage, databases: 32, config: { save: "" } });
      write(db);
      await db.close();
      for (const options of [{}, { recover: "empty" }, { recover: "salvage" }, { loadOnDemand: true }])
        await assert.rejects(
          open({ storage, ...options }),
          {
            name: "StorageError",
            message: /the data uses more than 16 databases\. Nothing was changed\. Raise the databases option/,
          },
          `${write} ${JSON.stringify(options)}`,
        );
      const reopened = openSync({ storage, databases: 32 });
      reopened.select(31);
      assert.equal(reopened.get("a"), "1");
      await reopened.close();
    }
  });

  test("an interrupted migration between workers, beside a single store", async () => {
    const storage = folder();
    const [first, second] = ["a".repeat(40), "b".repeat(40)];
    const slot = keySlot("{tag}");
    const worker = async (number, line, keys) => {
      const directory = join(storage, `worker-${number}`);
      mkdirSync(directory);
      writeFileSync(join(directory, "nodes.conf"), `${line}\nvars currentEpoch 2 lastVoteEpoch 0\n`);
      const db = openSync({ storage: files(join(directory, "data")) });
      db.mset(keys);
      await db.close();
    };
    await worker(1, `${first} :1@2 myself,master - 0 0 1 connected [${slot}-<-${second}]`, {
      "{tag}moved": 1,
      "{tag}both": "stale",
      stray: 1,
    });
    await worker(2, `${second} :3@4 myself,master - 0 0 2 connected 0-16383 [${slot}->-${first}]`, {
      "{tag}left": 1,
      "{tag}both": "current",
    });
    await fails(/slot \d+ of .* is being migrated/, "import", sample, "--storage", storage, "--replace");
    await succeeds("import", sample, "--storage", storage, "--layout", "single");
    assert.ok(existsSync(join(storage, "manifest")));
    await exportFails(/both a single server and --workers/, "--storage", storage);
    const { digest } = summaryOf(
      sampleFile(0, (db) => db.mset({ "{tag}moved": 1, "{tag}left": 1, "{tag}both": "current" })),
    );
    assert.equal((await exported("--storage", storage, "--layout", "workers")).digest, digest);
  });
});

test("an import fails if the server evicts its keys, and an export if a replica has no data yet", async () => {
  const server = await redis(folder(), "--maxmemory", "3mb", "--maxmemory-policy", "allkeys-random");
  const large = join(folder(), "large.rdb");
  writeFileSync(
    large,
    sampleFile(0, (db) => {
      for (let index = 0; index < 500; index++) db.set(`key:${index}`, "x".repeat(10_000));
    }),
  );
  await fails(/has already evicted or deleted \d+ of the imported keys/, "import", large, "-p", server.port);
  await server.link.call("FLUSHALL");
  const master = await redis(folder(), "--repl-diskless-sync-delay", "1000");
  await server.link.call("REPLICAOF", "127.0.0.1", master.port);
  await exportFails(/is a replica that is not connected to its master, and has no data/, "-p", server.port);
});

test("--storage refuses a server's --dir, and names its data directory", async () => {
  const dir = folder();
  const file = join(folder(), "dump.rdb");
  writeFileSync(file, sampleFile(1));
  await succeeds("import", file, "--storage", join(dir, "cachelet-data"));
  const { status, output } = await run(["import", file, "--storage", dir]);
  assert.match(output, /its data is in .*cachelet-data/);
  assert.deepEqual([status > 0, existsSync(join(dir, "manifest"))], [true, false]);
});

test("the export of a replica that has lost its master is incomplete", async () => {
  const server = await redis(folder());
  await server.link.call("SET", "key", "value");
  const master = await redis(folder(), "--repl-diskless-sync-delay", "1000");
  await server.link.call("REPLICAOF", "127.0.0.1", master.port);
  for (const source of [["-p", server.port], [`redis://127.0.0.1:${server.port}`]]) {
    const file = join(folder(), "dump.rdb");
    const args = source.length === 1 ? [...source, file] : [file, ...source];
    await fails(/not copied: the master's latest writes/, "export", ...args);
    assert.deepEqual([existsSync(file), existsSync(`${file}.incomplete`)], [false, true]);
  }
});
