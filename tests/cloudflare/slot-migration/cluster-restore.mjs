// Simulates restores of a whole cluster, one object at a time and in any order, to earlier and to undone layouts.
// Messages are lost, late or duplicated, objects restart, and shards are unreachable.
import assert from "node:assert/strict";
import { RECHECK_MS } from "../../../dist/cloudflare/cluster/provisional.js";
import { ownersOf, SLOTS } from "../../../dist/cloudflare/cluster/table.js";
import { simulatedCluster } from "./cluster.mjs";
import { left } from "./engine.mjs";
import { HOUR } from "./scenarios.mjs";
import { call, World } from "./world.mjs";

const MAX_SHARDS = 5;
const INDEXES = [...Array(MAX_SHARDS).keys()];

/** Returns how often a restore has changed the layout. */
export async function playClusterRestores(seed) {
  const world = new World(seed);
  const born = 1 + world.upTo(3);
  const shapes = new Map(["a", "b", "c", "d"].map((key) => [key, { slot: world.upTo(SLOTS), parts: 1 }]));
  const keys = [...shapes.keys()];
  const { map, witness, askMap, shard } = simulatedCluster(world, born, shapes);
  const places = [map, ...INDEXES.map(shard)];
  const pick = (list) => list[world.upTo(list.length)];
  const send = (index, key, value) =>
    call(world, undefined, shard(index), (works) => works.request(-1, key, value)).then(({ reply }) => reply);
  const ownerOf = (key) => ownersOf(map.disk.state.table)[shapes.get(key).slot];

  async function retried(work) {
    for (let attempt = 0; attempt < 100; attempt++) {
      try {
        return await work();
      } catch {
        await world.sleep(100);
      }
    }
    return work();
  }

  /** Only the owner by the witness's table may serve a key, whichever objects have been restored. */
  async function checkOwner(key) {
    const before = witness.disk.state;
    const replies = await Promise.all(INDEXES.map((index) => send(index, key, 0).catch(() => "MOVED")));
    const owners = [before, witness.disk.state].map(({ table }) => ownersOf(table)[shapes.get(key).slot]);
    for (const index of INDEXES)
      assert.ok(replies[index] === "MOVED" || owners.includes(index), `shard ${index} serves ${key} of ${owners}`);
  }

  const bookmarks = [];
  async function writeAndBookmark() {
    const value = bookmarks.length + 1;
    await Promise.all(keys.map((key) => retried(() => send(ownerOf(key), key, value))));
    // Late messages arrive.
    await world.sleep(10_000);
    bookmarks.push({ value, disks: places.map(({ disk }) => structuredClone(disk)) });
  }

  async function checkValues(value) {
    const found = await Promise.all(keys.map((key) => retried(() => send(ownerOf(key), key, 0))));
    assert.deepEqual(found, Array(keys.length).fill(left(value)));
  }

  async function restoreAll({ value, disks }) {
    for (const remaining = [...places.keys()]; remaining.length > 0;) {
      const [at] = remaining.splice(world.upTo(remaining.length), 1);
      places[at].end();
      places[at].disk = structuredClone(disks[at]);
      if (world.chance(0.3)) pick([witness, ...places]).end();
      const down = pick([witness, ...places]);
      down.isDown = world.chance(0.3);
      if (world.chance(0.7)) await Promise.all(keys.map(checkOwner));
      down.isDown = false;
    }
    await world.sleep(10 * RECHECK_MS);
    await checkValues(value);
  }

  async function scenario() {
    let changes = 0;
    await retried(() => askMap(undefined, (works) => works.currentTable()));
    await writeAndBookmark();
    for (let round = 0; round < 6; round++) {
      if (round === 0 || world.chance(0.4)) {
        const size = 1 + world.upTo(MAX_SHARDS);
        const reshard = (works) => works.checkBeforeResharding(size).then(() => works.reshard(size));
        await retried(() => askMap(undefined, reshard));
        do await world.sleep(1_000);
        while (map.get().works.isBusy);
        await checkValues(bookmarks.length);
      } else {
        const { epoch } = witness.disk.state.table;
        await restoreAll(pick(bookmarks));
        if (witness.disk.state.table.epoch !== epoch) changes++;
      }
      await writeAndBookmark();
    }
    return changes;
  }

  let isDone = false;
  const result = scenario().finally(() => (isDone = true));
  result.catch(() => {});
  assert.ok(await world.run(() => isDone, HOUR), "the restores do not end");
  return result;
}
