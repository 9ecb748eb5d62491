// Lists and streams in parts move between servers, with MIGRATE and with an atomic slot migration.
import assert from "node:assert/strict";
import { test } from "node:test";
import { folder } from "../clients/_redis.mjs";
import { served } from "../replication/servers.mjs";
import { agree, agreeOnEpochs, migratePartly, moved, node } from "./nodes.mjs";

const { cachelet } = served();

const job = (index) => String(index).padEnd(1_000, "-");
const jobs = (first, length) => Array.from({ length }, (_, index) => job(first + index));

async function checkJobs(server, key, first, length) {
  assert.equal(Number(await server.call("LLEN", key)), length);
  for (let at = 0; at < length; at += 1_000)
    assert.deepEqual((await server.link.call("LRANGE", key, at, at + 999)).map(String), jobs(first + at, 1_000));
}

test("a list in parts migrates key by key, and atomically while it is written", async () => {
  const start = () => node(cachelet, folder(), "--maxstorage", "1gb", "--maxmemory", "64mb", "--appendonly", "yes");
  const [source, target] = await Promise.all([start(), start()]);
  await source.call("CLUSTER", "ADDSLOTSRANGE", 1, 16383);
  await target.call("CLUSTER", "ADDSLOTS", 0);
  const [, busPort] = /@(\d+)/.exec(await target.call("CLUSTER", "NODES"));
  await source.call("CLUSTER", "MEET", "127.0.0.1", target.port, busPort);
  await agree([source, target]);
  await agreeOnEpochs([source, target]);
  const length = 10_000;
  for (let at = 0; at < length; at += 500) await source.call("RPUSH", "queue", ...jobs(at, 500));
  assert.ok(/stored_parts_writes:(\d+)/.exec(await source.call("INFO", "all"))[1] > 0);

  const slot = await source.call("CLUSTER", "KEYSLOT", "queue");
  await source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id);
  const rotate = "redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('LPOP', KEYS[1])";
  let taken = 0;
  for (; ; taken++) {
    const reply = String(await source.link.ask("EVAL", rotate, 1, "queue", job(length + taken)));
    if (reply.includes("MOVED")) break;
    assert.equal(reply, job(taken));
  }
  assert.equal(await moved(source), "success");
  await agree([source, target]);
  await checkJobs(target, "queue", taken, length);

  await migratePartly(slot, 1, target, source);
  for (const server of [source, target]) await server.call("CLUSTER", "SETSLOT", slot, "NODE", source.id);
  await checkJobs(source, "queue", taken, length);
});
