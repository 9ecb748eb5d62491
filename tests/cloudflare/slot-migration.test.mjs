// Simulates slot migration with the real map and shard code. Messages are lost, late or duplicated, objects restart and
// lose unwritten changes, keys span several batches, exports and imports fail, shards run out of memory, the
// map loses its storage, and shards are restored to earlier times. Clients write and read back throughout.
// A seed replays exactly: `CACHELET_SEEDS=20000 CACHELET_SEED=1 node tests/cloudflare/slot-migration.test.mjs`.
import assert from "node:assert/strict";
import {
  committed,
  isWithin,
  ownersOf,
  planned,
  rangesOf,
  SLOTS,
  initialTable,
} from "../../dist/cloudflare/cluster/table.js";
import { simulatedCluster } from "./slot-migration/cluster.mjs";
import { playClusterRestores } from "./slot-migration/cluster-restore.mjs";
import { left } from "./slot-migration/engine.mjs";
import { replicaScenarios } from "./slot-migration/replica.mjs";
import { restoreScenarios } from "./slot-migration/restores.mjs";
import { migrationScenarios } from "./slot-migration/scenarios.mjs";
import { call, randomOf, World } from "./slot-migration/world.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";

/** Enough seeds to roll back a resharding, and to restore a shard and a layout. */
const SAMPLE_SEEDS = 30;
const SEEDS = Number(process.env.CACHELET_SEEDS ?? (runsAllCases ? 300 : SAMPLE_SEEDS));
const FIRST = Number(process.env.CACHELET_SEED ?? 1);

/** Simulates one seed: the cluster is resharded while clients write and objects crash. */
async function play(seed) {
  const world = new World(seed);
  const born = 1 + world.upTo(4);
  const keys = Array.from({ length: 12 }, (_, index) => `k${index}`);
  const shapes = new Map(
    keys.map((key) => [key, { slot: world.upTo(SLOTS), parts: world.chance(0.2) ? 2 + world.upTo(10) : 1 }]),
  );
  const slotOf = (key) => shapes.get(key).slot;
  const { map, witness, askMap, shard, shards, model } = simulatedCluster(world, born, shapes);
  const { problems } = model;
  model.failureRate = world.chance(0.6) ? 0.15 * world.random() : 0;
  model.capacity = world.chance(0.3) ? 4 + world.upTo(16) : Infinity;

  const known = { table: initialTable(born) };
  let isOver = false;
  let acknowledged = 0;
  /** Runs a command and follows redirects, as a client does. Returns undefined if the outcome is unknown. */
  async function command(key, value) {
    // A new isolate knows only the initial layout.
    if (world.chance(0.05)) known.table = initialTable(born);
    for (let tries = 0; tries < 20; tries++) {
      const owner = ownersOf(known.table)[slotOf(key)];
      try {
        const { reply, table } = await call(world, undefined, shard(owner), (works) =>
          works.request(known.table.epoch, key, value),
        );
        if (table.epoch > known.table.epoch) known.table = table;
        if (reply !== "MOVED") return reply;
      } catch {
        return undefined;
      }
    }
    throw new Error(`${key} is sent on and on`);
  }
  /** For each key, the latest write that the restore of its shard may have undone. */
  const undone = new Map();
  function isOneOf(key, value, done, tried) {
    const first = done <= undone.get(key) ? 0 : done;
    return Array.from({ length: tried - first + 1 }, (_, at) => left(first + at)).includes(value);
  }
  const writers = keys.map(async (key) => {
    let [done, tried] = [0, 0];
    const check = (value, what) => {
      if (!isOneOf(key, value, done, tried))
        problems.push(`${what} ${key} at ${world.now}: ${value}, of which ${done} was acknowledged and ${tried} tried`);
    };
    while (!isOver) {
      const value = await command(key, ++tried);
      if (value !== undefined) {
        check(value, "writing");
        done = tried;
        acknowledged++;
      }
      await world.sleep(world.upTo(60));
      const read = await command(key, 0);
      if (read !== undefined) check(read, "reading");
    }
    // The owner may have been restored since the last read, and deletes a partial import only when it wakes.
    while ((await command(key, 0)) === undefined);
    return { key, done, tried };
  });
  const isSettled = () => map.disk.state !== undefined && !map.get().works.isBusy;

  let moves = 0;
  let firstMove = 1;
  async function deleteAndRebuildMap() {
    const { table, nextMove } = map.disk.state;
    const wasIdle = isSettled();
    map.end();
    map.disk.state = undefined;
    if (wasIdle && world.chance(0.5)) await restoreOneShard(table);
    // The clients' commands rebuild it, once a shard wakes.
    shard(ownersOf(table)[slotOf(keys[0])]).end();
    assert.ok(await world.run(() => map.disk.state, 600_000), "the table is not recovered");
    if (wasIdle) assert.deepEqual(map.disk.state.table.runs, table.runs);
    await world.run(() => false, 10);
    moves += nextMove - firstMove;
    firstMove = map.disk.state.nextMove;
  }

  const bookmarks = [];
  const restored = new Set();
  const copyOf = ({ state, keys }) => ({ state, keys: new Map(keys) });
  async function restoreOneShard(table) {
    const { index, disk } = bookmarks[world.upTo(bookmarks.length)];
    const owners = ownersOf(table);
    const incoming = table.moves.filter(({ to }) => to === index).flatMap(({ ranges }) => ranges);
    const isAffected = (slot) => owners[slot] === index || isWithin([[slot, slot]], incoming);
    for (const key of keys) if (isAffected(slotOf(key))) undone.set(key, model.latest.get(key) ?? 0);
    shard(index).end();
    shard(index).disk = copyOf(disk);
    restored.add(index);
    known.table = initialTable(born);
    await world.run(() => false, world.upTo(300));
  }

  let rollbacks = 0;
  const restoresDuringMoves = world.chance(0.3);
  const deletesDuringMoves = !restoresDuringMoves && world.chance(0.4);
  for (let change = 0; change < 4; change++) {
    const size = 1 + world.upTo(7);
    // Whatever has failed before, a resharding succeeds once the engines accept it.
    const isLast = change === 3;
    if (isLast) Object.assign(model, { failureRate: 0, capacity: Infinity });
    const asked = (async () => {
      for (;;) {
        try {
          await askMap(undefined, (works) => works.reshard(size));
          return;
        } catch {
          // Retry.
        }
      }
    })();
    let isAsked = false;
    void asked.then(() => (isAsked = true));
    // Objects crash during the resharding.
    for (let round = 0; round < 30; round++) {
      await world.run(() => false, world.upTo(80));
      const index = world.upTo(Math.max(born, size));
      bookmarks.push({ index, disk: copyOf(shard(index).disk) });
      if (world.chance(0.4)) {
        const places = [map, witness, ...shards.filter(Boolean)];
        places[world.upTo(places.length)].end();
      }
      if (restoresDuringMoves && map.disk.state && world.chance(0.1))
        await restoreOneShard(map.get().works.table(born));
      // A plan that no shard has stored is lost with the map.
      const isPlanStored = shards.some((place) => place?.disk.state?.table.epoch > 0);
      if (deletesDuringMoves && !isLast && restored.size === 0 && isPlanStored && world.chance(0.05))
        await deleteAndRebuildMap();
    }
    const isPatient = isLast || world.chance(0.7);
    assert.ok(
      await world.run(() => isAsked && (!isPatient || isSettled()), 3_600_000),
      `moves do not end: ${JSON.stringify(map.disk.state)}`,
    );
    if (isPatient && map.get().works.failure) rollbacks++;
    const { table } = map.disk.state;
    if (!isPatient || isLast || table.epoch === 0 || table.moves.length > 0) continue;
    // Some shard must still know the current table when the map is deleted.
    if (restored.size === 0 && world.chance(0.15)) await deleteAndRebuildMap();
    else if (world.chance(0.3)) await restoreOneShard(table);
  }
  assert.equal(map.get().works.failure, undefined);
  isOver = true;
  const ends = [];
  void Promise.all(writers).then((all) => ends.push(...all));
  assert.ok(
    await world.run(() => ends.length > 0 && isSettled(), 600_000),
    `it does not end: ${JSON.stringify(map.disk.state)}`,
  );
  assert.deepEqual(problems, []);

  const { table } = map.disk.state;
  const owners = ownersOf(table);
  await world.run(() => false, 10_000);
  // A restored shard keeps the keys of its former slots until the current table is confirmed.
  const hidesKeys = (index, { state }) => restored.has(index) && (state.provisional || state.table.epoch < table.epoch);
  for (const { key, done, tried } of ends) {
    const places = shards.flatMap((place, index) =>
      place?.disk.keys.has(key) && !hidesKeys(index, place.disk) ? [index] : [],
    );
    assert.deepEqual(
      places.filter((place) => place !== owners[slotOf(key)]),
      [],
      `${key} is in one place`,
    );
    const value = model.read(shards[owners[slotOf(key)]]?.disk.keys, key);
    assert.ok(isOneOf(key, value, done, tried), `${key}: ${value} is none of ${done} to ${tried}`);
  }
  assert.deepEqual(problems, []);
  return { acknowledged, rollbacks, restores: restored.size, moves: moves + map.disk.state.nextMove - firstMove };
}

/** Checks that a resharding plan moves as few slots as possible, and gives each shard an equal share. */
function plans() {
  const random = randomOf(7);
  for (let round = 0; round < 60; round++) {
    let table = initialTable(1 + Math.floor(random() * 40));
    let next = 1;
    for (let change = 0; change < 3; change++) {
      const before = ownersOf(table);
      const shards = 1 + Math.floor(random() * 40);
      const has = (index) => rangesOf(table, index).reduce((sum, [first, last]) => sum + last - first + 1, 0);
      const needed = Array.from({ length: shards }, (_, index) =>
        Math.max(0, Math.floor(SLOTS / shards) - has(index)),
      ).reduce((sum, count) => sum + count, 0);
      const plan = planned(table, shards, next);
      const moved = plan.moves
        .flatMap(({ ranges }) => ranges)
        .reduce((sum, [first, last]) => sum + last - first + 1, 0);
      assert.ok(moved <= needed + shards, `${moved} slots move where ${needed} have to`);
      next += plan.moves.length;
      table = plan;
      for (const move of plan.moves) {
        for (const [first, last] of move.ranges)
          for (let slot = first; slot <= last; slot++) assert.equal(before[slot], move.from);
        table = committed(table, move);
      }
      const counts = Array.from({ length: shards }, (_, index) => has(index));
      assert.equal(
        counts.reduce((sum, count) => sum + count, 0),
        SLOTS,
      );
      assert.ok(Math.max(...counts) - Math.min(...counts) <= 1, `parts of ${counts}`);
      assert.ok(JSON.stringify(table).length < 20_000);
    }
  }
}

const scenarios = { ...migrationScenarios, ...restoreScenarios, ...replicaScenarios };

plans();
for (const [name, scenario] of Object.entries(scenarios)) {
  await scenario().catch((error) => {
    console.log(`failed: ${name}`);
    throw error;
  });
}
let [acknowledged, moves, rollbacks, restores, layoutsRestored] = [0, 0, 0, 0, 0];
for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
  try {
    const played = await play(seed);
    acknowledged += played.acknowledged;
    moves += played.moves;
    rollbacks += played.rollbacks;
    restores += played.restores;
    if (seed % 3 === 0) layoutsRestored += await playClusterRestores(seed);
  } catch (error) {
    console.log(`seed ${seed} (CACHELET_SEED=${seed} CACHELET_SEEDS=1 plays it again)`);
    throw error;
  }
}
assert.ok(moves > SEEDS && acknowledged > 100 * SEEDS, `${moves} moves, ${acknowledged} writes`);
assert.ok(SEEDS < SAMPLE_SEEDS || rollbacks > 0, "no resharding was rolled back");
assert.ok(SEEDS < SAMPLE_SEEDS || restores > 0, "no shard was restored");
assert.ok(SEEDS < SAMPLE_SEEDS || layoutsRestored > 0, "no layout was restored");
console.log(
  `${SEEDS} seeds: ${moves} moves, ${rollbacks} rollbacks, ${restores} restored shards, ${layoutsRestored} restored layouts, ${acknowledged} acknowledged writes, each found once. ${2 + Object.keys(scenarios).length} passed, 0 failed, 0 skipped`,
);
