// Fixed scenarios in which point-in-time recovery replaces the storage of some objects.
import assert from "node:assert/strict";
import { SLOTS } from "../../../dist/cloudflare/cluster/table.js";
import { HOUR, prepared } from "./scenarios.mjs";
import { never } from "./world.mjs";

const LAST = SLOTS - 1;
const EMPTY = { state: undefined, keys: new Map() };

function restore(place, bookmark) {
  place.end();
  place.disk = structuredClone(bookmark);
}

/** Sends a command for k0 to one shard, as a client without a table does. It is a read if `value` is 0. */
async function ask({ world, shard }, index, value) {
  let outcome;
  shard(index)
    .get()
    .works.request(-1, "k0", value)
    .then(
      ({ reply }) => (outcome = reply),
      (error) => (outcome = error.message),
    );
  assert.ok(await world.run(() => outcome !== undefined, HOUR));
  return outcome;
}

/** Grows a cluster of one shard, and then deletes its map and restores that shard to the time before. */
async function restoredWithoutMap({ isEmpty }) {
  const cluster = prepared(1, [LAST, 1]);
  const { world, map, shard, start, finish } = cluster;
  await ask(cluster, 0, 1);
  await world.run(() => false, 100);
  const bookmark = structuredClone(shard(0).disk);
  start(2);
  await finish();
  restore(map, EMPTY);
  restore(shard(0), isEmpty ? EMPTY : bookmark);
  return cluster;
}

/** Grows a cluster of one shard, and then restores every object except the owner of k0, which stays awake. */
async function restoredWithoutOwner(size) {
  const cluster = prepared(1, [Math.ceil(SLOTS / size) + 1, 1]);
  const { world, map, shard, start, finish } = cluster;
  const owner = size - 1;
  await ask(cluster, 0, 1);
  await world.run(() => false, 100);
  const bookmarks = [map, shard(0)].map(({ disk }) => structuredClone(disk));
  start(size);
  await finish();
  assert.equal(await ask(cluster, owner, 2), 2);
  await world.run(() => false, 100);
  const undo = [map, shard(0), shard(owner)].map(({ disk }) => structuredClone(disk));
  restore(map, bookmarks[0]);
  restore(shard(0), bookmarks[1]);
  for (let index = 1; index < owner; index++) restore(shard(index), EMPTY);
  return { ...cluster, undo };
}

export const restoreScenarios = {
  async "a target that is restored to the middle of an import does not serve a truncated key"() {
    const cluster = prepared(1, [LAST, 10]);
    const { world, model, shard, start, finish } = cluster;
    start(2);
    await world.run(() => shard(1).disk.keys.get("k0")?.length === 3, HOUR);
    const bookmark = structuredClone(shard(1).disk);
    await finish();
    restore(shard(1), bookmark);
    assert.deepEqual([await ask(cluster, 1, 0), model.problems], [0, []]);
  },

  async "a source that is restored just before its move is committed keeps its next write"() {
    const cluster = prepared(1, [LAST, 4]);
    const { world, hooks, shard, start, finish } = cluster;
    await ask(cluster, 0, 1);
    await world.run(() => false, 100);
    const bookmark = structuredClone(shard(0).disk);
    let commit;
    hooks.beforeCommit = () => new Promise((resolve) => (commit = resolve));
    start(2);
    await world.run(() => commit, HOUR);
    hooks.beforeCommit = undefined;
    restore(shard(0), bookmark);
    assert.equal(await ask(cluster, 0, 2), 2);
    commit();
    await finish();
  },

  async "a late take does not replace a complete import with the keys of a restored source"() {
    const { world, model, hooks, shard, start, finish } = prepared(1, [LAST, 10]);
    start(2);
    await world.run(() => shard(0).disk.state, HOUR);
    const bookmark = structuredClone(shard(0).disk);
    hooks.beforeCommit = async (takeAgain) => {
      hooks.beforeCommit = undefined;
      restore(shard(0), bookmark);
      void takeAgain().catch(() => {});
      await new Promise((resolve) => (model.onBatch = resolve));
      await world.sleep(60);
    };
    await finish();
  },

  async "a target that is restored to the time after a withdrawn attempt does not serve a truncated key"() {
    const cluster = prepared(1, [LAST, 10]);
    const { world, model, hooks, shard, start, finish } = cluster;
    hooks.beforeCommit = async () => {
      hooks.beforeCommit = undefined;
      await world.sleep(3_000);
      await shard(0).get().works.request(-1, "k0", 2);
    };
    start(2);
    await world.run(() => String(shard(1).disk.keys.get("k0")) === "2,2,2", HOUR);
    const bookmark = structuredClone(shard(1).disk);
    await finish();
    restore(shard(1), bookmark);
    assert.deepEqual([await ask(cluster, 1, 0), model.problems], [0, []]);
  },

  async "a source that is restored after the map has withdrawn an attempt finishes its move"() {
    const { world, map, model, shard, start, finish } = prepared(1, [LAST, 5]);
    start(2);
    await world.run(() => shard(0).disk.state, HOUR);
    const bookmark = structuredClone(shard(0).disk);
    await world.run(() => model.holds > 0, HOUR);
    shard(1).isDown = true;
    shard(1).end();
    await world.run(() => Object.keys(map.disk.state.floors).length > 0, HOUR);
    restore(shard(0), bookmark);
    shard(1).isDown = false;
    await finish();
  },

  async "a source whose clock has gone back finishes its move"() {
    const { world, map, start, finish } = prepared(1, [LAST, 5]);
    start(2);
    map.get().works.fence(1, world.now + 20_000);
    await finish();
  },

  async "a shard that is restored while the map is deleted redirects writes to its former slots"() {
    for (const isEmpty of [false, true]) {
      const cluster = await restoredWithoutMap({ isEmpty });
      // The second time, the shard checks its provisional table again.
      for (const _ of [1, 2]) {
        assert.equal(await ask(cluster, 0, 2), "MOVED");
        await cluster.world.run(() => false, 2_000);
      }
    }
  },

  async "a source does not resume a move that its target knows from a deleted map to be committed"() {
    const cluster = prepared(1, [LAST, 4]);
    const { world, map, hooks, shard, start } = cluster;
    hooks.beforeCommit = () => void (shard(0).isDown = true);
    start(2);
    await world.run(() => shard(1).disk.state?.table.moves.length === 0, HOUR);
    restore(map, EMPTY);
    shard(0).isDown = false;
    assert.deepEqual([await ask(cluster, 0, 2), await ask(cluster, 1, 2)], ["MOVED", 2]);
  },

  async "a commit of a deleted map that arrives after the rebuild does not hand slots over"() {
    const cluster = prepared(1, [LAST, 4]);
    const { world, map, model, hooks, shard, start } = cluster;
    let late;
    hooks.beforeLearn = (_, table) => ((late = table), never);
    start(2);
    await world.run(() => late, HOUR);
    restore(map, EMPTY);
    assert.equal(await ask(cluster, 0, 2), 2);
    await assert.rejects(shard(1).get().works.shard().learn(late), /a map object that was deleted/);
    assert.equal(await ask(cluster, 1, 3), "MOVED");
    hooks.beforeLearn = undefined;
    map.end();
    assert.ok(await world.run(() => !map.get().works.isBusy, HOUR));
    assert.deepEqual([await ask(cluster, 0, 0), await ask(cluster, 1, 0), model.problems], ["MOVED", 2, []]);
  },

  async "the map and some shards, restored in any order, accept no write for another shard's slots"() {
    for (const [born, size, members] of [
      [3, 2, ["map", 2]],
      [3, 2, [2, "map"]],
      [3, 2, [0, "map", 2]],
      [2, 3, ["map", 0, 1]],
      [1, 2, [0, "map"]],
    ]) {
      const cluster = prepared(born, [LAST, 1]);
      const { world, map, shard, start, finish } = cluster;
      const places = members.map((member) => (member === "map" ? map : shard(member)));
      await ask(cluster, born - 1, 1);
      await world.run(() => false, 100);
      const bookmarks = places.map(({ disk }) => structuredClone(disk));
      start(size);
      await finish();
      for (const [at, place] of places.entries()) {
        restore(place, bookmarks[at]);
        await world.run(() => false, 2_000);
        assert.equal(
          await ask(cluster, born - 1, 2),
          "MOVED",
          `${born} to ${size} shards, ${members[at]} of ${members}`,
        );
      }
    }
  },

  async "a plan of a deleted map that arrives after the rebuild moves no slot"() {
    const cluster = prepared(1, [LAST, 4]);
    const { world, map, witness, shard, start } = cluster;
    await ask(cluster, 0, 1);
    start(2);
    const plan = map.get().works.table(1);
    await world.run(() => witness.disk.state.table.epoch === plan.epoch, HOUR);
    restore(map, EMPTY);
    shard(0).end();
    assert.equal(await ask(cluster, 0, 2), 2);
    void shard(1).get().works.shard(plan, 1).take(plan, plan.moves[0].id);
    await world.run(() => false, 5_000);
    map.end();
    shard(0).end();
    await ask(cluster, 0, 0);
    assert.ok(await world.run(() => !map.get().works.isBusy, HOUR));
    assert.deepEqual([await ask(cluster, 0, 0), await ask(cluster, 1, 0)], [2, "MOVED"]);
  },

  async "no shard serves the later layout once a restore has taken effect"() {
    const cluster = prepared(1, [LAST, 1]);
    const { world, map, shard, start, finish } = cluster;
    await ask(cluster, 0, 1);
    await world.run(() => false, 100);
    const bookmarks = [map, shard(0)].map(({ disk }) => structuredClone(disk));
    start(2);
    await finish();
    restore(shard(0), bookmarks[1]);
    restore(shard(1), EMPTY);
    assert.equal(await ask(cluster, 1, 0), 0);
    restore(map, bookmarks[0]);
    assert.deepEqual([await ask(cluster, 0, 0), await ask(cluster, 1, 2)], [1, "MOVED"]);
  },

  async "any shard that a restore has left out keeps its slots, and blocks a resharding"() {
    for (const size of [3, 30]) {
      const cluster = await restoredWithoutOwner(size);
      assert.deepEqual([await ask(cluster, 0, 3), await ask(cluster, size - 1, 0)], ["MOVED", 2]);
      const { works } = cluster.map.get();
      let problems;
      const refusal = works.checkBeforeResharding(3).catch(String);
      void Promise.all([works.restoreProblem(), refusal]).then((both) => (problems = both));
      await cluster.world.run(() => problems, HOUR);
      for (const problem of problems) assert.match(problem, new RegExp(`restored without shard ${size - 1}\\.`));
    }
  },

  async "a restore does not take effect while a shard is unreachable, even if the witness was deleted"() {
    for (const deletesWitness of [false, true]) {
      const cluster = await restoredWithoutOwner(2);
      if (deletesWitness) restore(cluster.witness, EMPTY);
      cluster.shard(1).isDown = true;
      assert.match(await ask(cluster, 0, 3), /^CLUSTERDOWN .* until it reaches shard 1/);
      cluster.shard(1).isDown = false;
      assert.deepEqual([await ask(cluster, 0, 3), await ask(cluster, 1, 0)], ["MOVED", 2]);
    }
  },

  async "an unreachable shard does not stop the others without a restore, or after an upgrade"() {
    for (const isUpgrade of [false, true]) {
      const cluster = prepared(2, [0, 1]);
      const { world, map, witness, shard } = cluster;
      await ask(cluster, 0, 1);
      await world.run(() => false, 100);
      if (isUpgrade) {
        delete map.disk.state.hasWitness;
        restore(witness, EMPTY);
      }
      for (const place of [map, shard(0)]) place.end();
      shard(1).isDown = true;
      assert.equal(await ask(cluster, 0, 2), 2);
    }
  },

  async "a shard that is restored to a layout that was undone does not bring it back"() {
    const cluster = await restoredWithoutOwner(2);
    const { map, shard, undo } = cluster;
    restore(shard(1), EMPTY);
    assert.equal(await ask(cluster, 0, 3), 3);
    await cluster.world.run(() => false, 100);
    restore(shard(1), undo[2]);
    for (const place of [map, shard(0)]) place.end();
    assert.match(await ask(cluster, 1, 4), /^CLUSTERDOWN .* does not know the layout of shard 1/);
    assert.equal(await ask(cluster, 0, 0), 3);
  },

  async "undoing a restore takes effect only once it has reached every shard"() {
    const cluster = await restoredWithoutOwner(2);
    const { map, shard, undo } = cluster;
    restore(shard(1), EMPTY);
    assert.equal(await ask(cluster, 0, 0), 1);
    restore(map, undo[0]);
    shard(0).end();
    assert.equal(await ask(cluster, 0, 0), 1);
    restore(shard(1), undo[2]);
    assert.match(await ask(cluster, 1, 0), /^CLUSTERDOWN .* restored without shards? 0/);
    restore(shard(0), undo[1]);
    assert.deepEqual([await ask(cluster, 1, 0), await ask(cluster, 0, 3)], [2, "MOVED"]);
  },

  async "a map that waits for one shard does not ask the others again"() {
    for (const deleted of [undefined, "map", "witness"]) {
      const cluster = await restoredWithoutOwner(6);
      if (deleted) restore(cluster[deleted], EMPTY);
      cluster.shard(5).isDown = true;
      await ask(cluster, 0, 0);
      cluster.counts.reports = 0;
      assert.match(await ask(cluster, 0, 0), /^CLUSTERDOWN .* shard 5/);
      assert.equal(cluster.counts.reports, 3, "one for each attempt of the shard");
    }
  },

  async "a source does not resume a move that was committed before the map was restored"() {
    const cluster = prepared(1, [LAST, 4]);
    const { world, map, hooks, shard, start } = cluster;
    await ask(cluster, 0, 1);
    const bookmark = structuredClone(map.disk);
    hooks.beforeLearn = (index) => (index === 0 ? never : undefined);
    start(2);
    await world.run(() => shard(1).disk.state?.table.moves.length === 0, HOUR);
    restore(map, bookmark);
    assert.deepEqual([await ask(cluster, 0, 2), await ask(cluster, 1, 2)], ["MOVED", 2]);
  },

  async "a shard without a map serves nothing until the other shards have answered"() {
    const cluster = await restoredWithoutMap({ isEmpty: false });
    cluster.shard(1).isDown = true;
    assert.match(await ask(cluster, 0, 2), /^CLUSTERDOWN/);
    cluster.shard(1).isDown = false;
    assert.equal(await ask(cluster, 0, 2), "MOVED");
  },

  async "a shard that is restored while the map is at an even earlier time follows the other shards"() {
    const cluster = prepared(1, [SLOTS / 2 - 1, 1]);
    const { map, shard, start, finish } = cluster;
    await ask(cluster, 0, 1);
    const early = structuredClone(map.disk);
    start(2);
    await finish();
    const bookmark = structuredClone(shard(0).disk);
    start(3);
    await finish();
    restore(map, early);
    restore(shard(0), bookmark);
    assert.equal(await ask(cluster, 0, 2), "MOVED");
  },
};
