// Collections in parts move between servers, with MIGRATE and with an atomic slot migration.
import assert from "node:assert/strict";
import { test } from "node:test";
import { folder } from "../clients/_redis.mjs";
import { served } from "../replication/servers.mjs";
import { agree, agreeOnEpochs, migratePartly, moved, node } from "./nodes.mjs";

const { cachelet } = served();

const job = (index) => String(index).padEnd(1_000, "-");
const jobs = (first, length) => Array.from({ length }, (_, index) => job(first + index));

/** The commands that add jobs, count them and read them by position, and a script that replaces the oldest one. */
const TYPES = {
  list: {
    add: (first, length) => ["RPUSH", "queue", ...jobs(first, length)],
    count: "LLEN",
    read: "LRANGE",
    rotate: "redis.call('RPUSH', KEYS[1], ARGV[1]) return redis.call('LPOP', KEYS[1])",
  },
  "sorted set": {
    add: (first, length) => ["ZADD", "queue", ...jobs(first, length).flatMap((member, at) => [first + at, member])],
    count: "ZCARD",
    read: "ZRANGE",
    rotate: "redis.call('ZADD', KEYS[1], ARGV[2], ARGV[1]) return redis.call('ZPOPMIN', KEYS[1])[1]",
  },
};

async function checkJobs(server, { count, read }, first, length) {
  assert.equal(Number(await server.call(count, "queue")), length);
  for (let at = 0; at < length; at += 1_000)
    assert.deepEqual((await server.link.call(read, "queue", at, at + 999)).map(String), jobs(first + at, 1_000));
}

async function migrateBothWays(type) {
  const start = () => node(cachelet, folder(), "--maxstorage", "1gb", "--maxmemory", "64mb", "--appendonly", "yes");
  const [source, target] = await Promise.all([start(), start()]);
  await source.call("CLUSTER", "ADDSLOTSRANGE", 1, 16383);
  await target.call("CLUSTER", "ADDSLOTS", 0);
  const [, busPort] = /@(\d+)/.exec(await target.call("CLUSTER", "NODES"));
  await source.call("CLUSTER", "MEET", "127.0.0.1", target.port, busPort);
  await agree([source, target]);
  await agreeOnEpochs([source, target]);
  const length = 10_000;
  for (let at = 0; at < length; at += 500) await source.call(...type.add(at, 500));
  assert.ok(/stored_parts_writes:(\d+)/.exec(await source.call("INFO", "all"))[1] > 0);

  const slot = await source.call("CLUSTER", "KEYSLOT", "queue");
  await source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", slot, slot, "NODE", target.id);
  let taken = 0;
  for (; ; taken++) {
    const reply = String(await source.link.ask("EVAL", type.rotate, 1, "queue", job(length + taken), length + taken));
    if (reply.includes("MOVED")) break;
    assert.equal(reply, job(taken));
  }
  assert.equal(await moved(source), "success");
  await agree([source, target]);
  await checkJobs(target, type, taken, length);

  await migratePartly(slot, 1, target, source);
  for (const server of [source, target]) await server.call("CLUSTER", "SETSLOT", slot, "NODE", source.id);
  await checkJobs(source, type, taken, length);
}

for (const [name, type] of Object.entries(TYPES))
  test(`a ${name} in parts migrates key by key, and atomically while it is written`, () => migrateBothWays(type));
