// Fixed migration scenarios on a reliable network, in simulated time.
import assert from "node:assert/strict";
import { ownersOf, SLOTS, initialTable } from "../../../dist/cloudflare/cluster/table.js";
import { simulatedCluster } from "./cluster.mjs";
import { World } from "./world.mjs";

export const HOUR = 3_600_000;

/** A cluster with one key per `[slot, parts]`, named k0, k1 and so on. Each batch carries one part. */
export function prepared(born, ...keys) {
  const world = new World(1);
  world.isUnreliable = false;
  const shapes = new Map(keys.map(([slot, parts], index) => [`k${index}`, { slot, parts }]));
  const cluster = simulatedCluster(world, born, shapes);
  const { map, shard, shards, model } = cluster;
  model.batchSize = 1;
  const birth = initialTable(born);
  for (const [key, { slot, parts }] of shapes) shard(ownersOf(birth)[slot]).disk.keys.set(key, Array(parts).fill(1));
  const start = (size) => {
    map.get().works.table(born);
    map.get().works.reshard(size);
  };
  /** Waits until the cluster is idle, and checks that each key is intact and only on its owner. */
  const finish = async () => {
    assert.ok(await world.run(() => !map.get().works.isBusy, HOUR / 6), "the migration does not end");
    await world.run(() => false, 1_000);
    const owners = ownersOf(map.disk.state.table);
    for (const [key, { slot }] of shapes) {
      const places = shards.flatMap((place, index) => (place.disk.keys.has(key) ? [index] : []));
      assert.deepEqual(places, [owners[slot]], key);
      assert.equal(model.read(shard(owners[slot]).disk.keys, key), model.latest.get(key) ?? 1);
    }
    assert.deepEqual(model.problems, []);
    return map.disk.state;
  };
  return { ...cluster, world, birth, start, finish };
}

const LAST = SLOTS - 1;

export const migrationScenarios = {
  async "a large key that nobody writes moves before its slots are held"() {
    const { model, start, finish } = prepared(1, [LAST, 250]);
    start(2);
    assert.equal((await finish()).failure, undefined);
    assert.deepEqual([model.holds, model.batchesWhileHeld], [1, 1]);
  },

  async "a large key that is written continuously moves during one long hold"() {
    for (const interval of [1, 10]) {
      // The second move is slow, and keeps the map's rounds long.
      const { model, shard, start, finish } = prepared(2, [SLOTS / 2 - 1, 300], [LAST, 900]);
      shard(1).latency = 100;
      let batches = 0;
      model.onBatch = (engine) => ++batches % interval === 0 && engine.run("k0", 5 * batches + 1);
      start(4);
      assert.equal((await finish()).failure, undefined);
      assert.equal(model.holds, 2);
      assert.ok(model.batchesWhileHeld > 250);
    }
  },

  async "a large key that is written now and then is not sent many times"() {
    const { model, start, finish } = prepared(1, [LAST, 100]);
    let batches = 0;
    model.onBatch = (engine) => ++batches % 70 === 0 && engine.run("k0", 5 * batches + 1);
    start(2);
    assert.equal((await finish()).failure, undefined);
    assert.ok(batches < 200, `${batches} batches`);
  },

  async "a source does not hibernate while the map waits for a slower move"() {
    const { world, model, shard, start, finish } = prepared(2, [SLOTS / 2 - 1, 300], [LAST, 300]);
    shard(1).latency = 300;
    let lastBatchAt;
    const hibernateIfIdle = () => {
      if (world.now - Math.max(lastBatchAt, shard(0).get().busyUntil ?? 0) > 10_000) shard(0).end();
      if (model.holds === 0) world.after(1000, hibernateIfIdle);
    };
    model.onBatch = (engine) => {
      if (engine.run("k0", 0) !== "MOVED") lastBatchAt = world.now;
    };
    start(4);
    hibernateIfIdle();
    assert.equal((await finish()).failure, undefined);
    assert.equal(model.exports, 2);
  },

  async "a hold ends when the target stops pulling"() {
    const { world, model, shard, start, finish } = prepared(1, [LAST, 5]);
    start(2);
    await world.run(() => model.holds > 0, HOUR);
    shard(1).isDown = true;
    shard(1).end();
    assert.ok(await world.run(() => !shard(0).get().state.held, HOUR));
    shard(1).isDown = false;
    await finish();
  },

  async "a late take that fails does not delete an import that is being committed"() {
    const { model, hooks, start, finish } = prepared(1, [LAST, 4]);
    hooks.beforeCommit = (takeAgain) => {
      model.canExport = false;
      return takeAgain().catch(() => {});
    };
    start(2);
    assert.equal((await finish()).failure, undefined);
  },

  async "a shrink that does not fit restores the previous layout, and can be repeated"() {
    const { map, model, counts, world, birth, start, finish } = prepared(3, [0, 4], [SLOTS / 2, 4], [LAST, 4]);
    model.capacity = 10;
    start(1);
    const { table } = await finish();
    assert.deepEqual([table.shards, table.runs], [3, birth.runs]);
    map.end();
    assert.deepEqual(map.get().works.failure, { shards: 1, reason: "shard 0 cannot import keys: OOM while importing" });
    const calls = counts.mapCalls;
    await world.run(() => false, HOUR);
    assert.equal(counts.mapCalls, calls);
    model.capacity = Infinity;
    start(1);
    const { failure, table: after } = await finish();
    assert.deepEqual([failure, after.runs], [undefined, [[0, SLOTS]]]);
  },

  async "growth is rolled back if the source cannot export"() {
    const { model, birth, start, finish } = prepared(1, [LAST, 4]);
    model.canExport = false;
    start(2);
    const { table, failure } = await finish();
    assert.deepEqual([table.shards, table.runs], [1, birth.runs]);
    assert.deepEqual(failure, { shards: 2, reason: "shard 0 cannot export keys: OOM while exporting" });
  },

  async "a rollback that fails leaves the slots where they are, and reshard() evens them out"() {
    const { map, model, world, start, finish } = prepared(1, [SLOTS / 2, 4], [LAST, 4]);
    start(3);
    await world.run(() => map.get().state.table.moves.length === 1, HOUR);
    model.canExport = false;
    const { table, failure } = await finish();
    assert.equal(table.shards, 2);
    assert.match(failure.reason, /the rollback also failed/);
    model.canExport = true;
    start(2);
    assert.equal(ownersOf((await finish()).table).filter((owner) => owner === 0).length, SLOTS / 2);
  },

  async "a failing plan of an earlier release is abandoned"() {
    const { map, model, world, birth, start, finish } = prepared(2, [0, 4], [LAST, 4]);
    model.capacity = 6;
    start(1);
    await world.run(() => map.disk.state?.previous, HOUR);
    delete map.disk.state.previous;
    map.end();
    const { table, failure } = await finish();
    assert.deepEqual([table.shards, table.runs, failure.shards], [2, birth.runs, 1]);
  },

  async "an unreachable shard is retried with backoff, even if the map keeps restarting"() {
    for (const down of [0, 1]) {
      const { map, shard, counts, world, start, finish } = prepared(1, [LAST, 4]);
      shard(down).isDown = true;
      start(2);
      while (world.now < HOUR) {
        await world.run(() => false, 10_000);
        map.end();
      }
      assert.ok(counts.mapCalls < 80, `${counts.mapCalls} calls`);
      assert.match(map.get().works.problems.get(1), /unreachable/);
      shard(down).isDown = false;
      const { table, failure } = await finish();
      assert.deepEqual([table.shards, failure], [2, undefined]);
    }
  },
};
