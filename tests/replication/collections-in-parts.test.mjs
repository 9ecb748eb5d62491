// needs: redis-server
// Full synchronization of a list, a stream and a sorted set that exceed the memory of a server with `maxstorage`.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { open } from "../../dist/platform/node.js";
import { serve } from "../../dist/server/index.js";
import { files } from "../../dist/storage/files.js";
import { Link } from "../clients/_redis.mjs";
import { hugeElementCommands, queueCommands } from "../persistence/backup/queues.mjs";
import { text } from "../persistence/maxstorage/place.mjs";
import { follow, served, settled, standing } from "./servers.mjs";

const { redis, cachelet } = served();
const root = mkdtempSync(join(tmpdir(), "cachelet-parts-"));
after(() => rmSync(root, { recursive: true, force: true }));

/** A server with a hard memory limit, which the command line cannot set. */
async function small(t, name) {
  const config = { maxstorage: "1gb", "enable-debug-command": "yes" };
  const db = await open({ storage: files(join(root, name)), memoryLimit: "8mb", config });
  const server = await serve(db, { port: "any", httpPort: "none" });
  const [{ port }] = server.resp;
  const link = await Link.open(port);
  async function stop() {
    link.close();
    await server.close();
    await db.close();
  }
  t.after(stop);
  const call = async (...args) => {
    const reply = await link.call(...args);
    return String(reply instanceof Uint8Array ? Buffer.from(reply) : reply);
  };
  return { kind: "cachelet", port, link, call, stop };
}

async function fill(server) {
  const commands = queueCommands(12_000, 1000);
  for (let at = 0; at < commands.length; at += 200)
    await Promise.all(commands.slice(at, at + 200).map((command) => server.link.call(...command)));
}

const stat = async (server, name) => Number(new RegExp(`^${name}:(\\d+)`, "m").exec(await server.call("INFO"))[1]);

/** Uses the keys as queues until the replica has loaded its snapshot. */
async function followWhileBusy(replica, master) {
  await replica.call("REPLICAOF", "127.0.0.1", master.port);
  for (let at = 0; (await standing(replica)).master_link_status !== "up"; at++) {
    await master.call("RPUSH", "list", text(at, 100));
    await master.call("LPOP", "list");
    await master.call("XADD", "stream", "MAXLEN", 11_000, "*", "job", text(at, 100));
    await master.call("ZINCRBY", "zset", 0.5, text(at, 1000));
    await master.call("ZPOPMIN", "zset");
  }
}

test("busy queues are sent to Redis and to Cachelet in one synchronization each", async (t) => {
  const master = await small(t, "master");
  await fill(master);
  for (const replica of [await redis("--enable-debug-command", "yes"), await small(t, "replica")]) {
    await followWhileBusy(replica, master);
    await settled(master, replica);
  }
  assert.equal(await stat(master, "sync_full"), 2);
});

test("a master with a full memory makes room for huge elements", async (t) => {
  const master = await small(t, "huge");
  for (const command of hugeElementCommands()) await master.link.call(...command);
  const replica = await cachelet();
  await follow(replica, master);
  assert.equal(await stat(master, "sync_full"), 1);
  for (const read of [
    ["LINDEX", "list", 2],
    ["XRANGE", "stream", 3, 3],
    ["ZRANGE", "zset", 2, 2],
  ])
    assert.deepEqual(await replica.link.call(...read), await master.link.call(...read));
});

for (const command of ["UNLOAD-VALUES", "UNLOAD-KEYS"]) {
  test(`after ${command}, a replica gets the elements of the stored roots`, async (t) => {
    const master = await small(t, command);
    await fill(master);
    await master.call("DEBUG", command);
    const replica = await cachelet();
    await follow(replica, master);
    await settled(master, replica);
  });
}

test("a replica of Redis stores them in parts, and has them after a restart", async (t) => {
  const master = await redis("--enable-debug-command", "yes");
  await fill(master);
  const replica = await small(t, "of-redis");
  await followWhileBusy(replica, master);
  await settled(master, replica);
  assert.equal(await stat(master, "sync_full"), 1);
  await replica.stop();
  await settled(master, await small(t, "of-redis"));
});
