// Moves of slots between shards, simulated: the map's and the shards' own code over messages that get lost, come late and twice, and
// objects that end at any moment, with all that they had not yet written. Clients write all the while, and read back. A seed replays exactly:
// `CACHELET_SEEDS=20000 CACHELET_SEED=1 node tests/js/run-shards.mjs`.
import assert from "node:assert/strict";
import { ClusterMap } from "../../dist/server/cluster/map.js";
import { Shard } from "../../dist/server/cluster/shard.js";
import { committed, ownersOf, planned, rangesOf, SLOTS, tableAtBirth } from "../../dist/server/cluster/table.js";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? 300);
const FIRST = Number(process.env.CACHELET_SEED ?? 1);
const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** Mulberry32. */
function randomOf(seed) {
  let state = seed * 0x9e3779b9;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** Time that passes when nothing is left to do at a moment. */
class World {
  now = 0;
  /** By moment, in the order in which they were added. */
  #events = new Map();
  #moments = [];
  constructor(seed) {
    this.random = randomOf(seed);
  }
  chance = (share) => this.random() < share;
  upTo = (most) => Math.floor(this.random() * most);
  after(ms, run) {
    const at = this.now + ms;
    const events = this.#events.get(at);
    if (events) return void events.push(run);
    this.#events.set(at, [run]);
    let place = this.#moments.length;
    while (place > 0 && this.#moments[place - 1] < at) place--;
    this.#moments.splice(place, 0, at);
  }
  sleep = (ms) => new Promise((wake) => this.after(ms, wake));
  /** Runs until `isOver`, or until so much time has passed. */
  async run(isOver, most) {
    const end = this.now + most;
    while (!isOver()) {
      const at = this.#moments.at(-1);
      if (at === undefined || at > end) {
        this.now = end;
        return false;
      }
      this.now = at;
      const events = this.#events.get(at);
      events.shift()();
      if (events.length === 0) {
        this.#events.delete(at);
        this.#moments.pop();
      }
      await new Promise(setImmediate);
    }
    return true;
  }
}

/** An object's place: what it has written stays, the object comes and goes. */
class Place {
  /** What is durable. */
  disk = { state: undefined, keys: new Map() };
  object;
  constructor(world, make) {
    this.world = world;
    this.make = make;
  }
  /** The object; another one where it has ended. */
  get() {
    if (!this.object) {
      this.object = new Running(this);
      this.object.works = this.make(this.object);
    }
    return this.object;
  }
  end() {
    const ended = this.object;
    this.object = undefined;
    ended?.end();
  }
}

/** An object from its start to its end: what it sends leaves when all that it wrote before is durable. */
class Running {
  isAlive = true;
  #unwritten = [];
  constructor(place) {
    this.place = place;
    this.state = place.disk.state;
    this.keys = new Map(place.disk.keys);
  }
  write(change) {
    const entry = { change, after: [] };
    this.#unwritten.push(entry);
    const { world } = this.place;
    // In order: the next is written when this one is.
    if (this.#unwritten.length === 1) world.after(world.upTo(5), () => this.#flush());
  }
  #flush() {
    if (!this.isAlive) return;
    const all = this.#unwritten.splice(0);
    for (const { change } of all) change(this.place.disk);
    for (const { after } of all) for (const go of after) go();
  }
  /** Resolves when what was written so far is durable; never, where the object ends before. */
  written() {
    const last = this.#unwritten.at(-1);
    return last ? new Promise((go) => last.after.push(go)) : Promise.resolve();
  }
  end() {
    this.isAlive = false;
  }
}

const never = new Promise(() => {});

/** A message to a place and its answer, either of which may be lost or late; one between objects also comes twice. */
async function call(world, from, place, work) {
  await from?.written();
  const reach = async () => {
    await world.sleep(world.chance(0.03) ? world.upTo(3000) : 1 + world.upTo(10));
    if (world.chance(0.03)) return never;
    const object = place.get();
    const answer = await work(object.works);
    await object.written();
    if (!object.isAlive) throw new Error("the object ended");
    await world.sleep(1 + world.upTo(10));
    if (world.chance(0.03)) return never;
    return answer;
  };
  if (from && world.chance(0.05)) reach().catch(() => {});
  // What is lost is an error after a while, as a broken connection is.
  const answer = await Promise.race([reach(), world.sleep(5_000).then(() => Promise.reject(new Error("no answer")))]);
  return from && !from.isAlive ? never : answer;
}

/** What a key holds after its write of this number: every fifth deletes it. */
const left = (write) => (write % 5 === 0 ? 0 : write);

/** The engine: a key holds the number of its last write, or is not there. */
class Keys {
  #exported;
  #changed = new Set();
  #held;
  #served = [];
  #dropped = [];
  constructor(object, slotOf, latest) {
    Object.assign(this, { object, slotOf, latest });
  }
  #isIn = (ranges, key) =>
    ranges?.some(([first, last]) => first <= this.slotOf(key) && this.slotOf(key) <= last) ?? false;
  #set(key, value) {
    if (value === undefined) this.object.keys.delete(key);
    else this.object.keys.set(key, value);
    this.object.write(({ keys }) => (value === undefined ? keys.delete(key) : keys.set(key, value)));
    if (this.#isIn(this.#exported, key)) this.#changed.add(key);
  }
  serve(table, index) {
    this.#served = rangesOf(table, index);
  }
  export(ranges) {
    this.#exported = ranges;
    this.#changed = new Set([...this.object.keys.keys()].filter((key) => this.#isIn(ranges, key)));
  }
  pull() {
    const some = [...this.#changed].slice(0, 1 + this.object.place.world.upTo(4));
    for (const key of some) this.#changed.delete(key);
    return {
      bytes: encoder.encode(JSON.stringify(some.map((key) => [key, this.object.keys.get(key) ?? null]))),
      isEmpty: this.#changed.size === 0,
    };
  }
  hold(ranges) {
    this.#held = ranges;
  }
  release() {
    this.#held = undefined;
  }
  end() {
    this.#exported = undefined;
    this.#changed.clear();
  }
  take(_, bytes) {
    for (const [key, value] of JSON.parse(decoder.decode(bytes))) this.#set(key, value ?? undefined);
  }
  drop(kept) {
    this.#dropped = [...this.object.keys.keys()].filter((key) => !this.#isIn(kept, key));
  }
  dropSome() {
    for (const key of this.#dropped.splice(0, 2)) this.#set(key, undefined);
    return this.#dropped.length > 0;
  }
  /** A client's command: the value, or why there is none. */
  run(key, value) {
    if (!this.#isIn(this.#served, key)) return "MOVED";
    if (this.#isIn(this.#held, key)) return "HELD";
    // A write that comes after a later one is a client's who has given up.
    if (value > (this.latest.get(key) ?? 0)) {
      this.latest.set(key, value);
      this.#set(key, left(value) || undefined);
    }
    return this.object.keys.get(key) ?? 0;
  }
}

/** A cluster whose size changes while clients write and objects end. */
async function play(seed) {
  const world = new World(seed);
  const born = 1 + world.upTo(4);
  const keys = Array.from({ length: 12 }, (_, index) => `k${index}`);
  const slots = new Map(keys.map((key) => [key, world.upTo(SLOTS)]));
  const slotOf = (key) => slots.get(key);
  const shards = [];
  const latest = new Map();

  const hostOf = (object) => ({
    load: () => object.state,
    save(state) {
      object.state = state;
      object.write((disk) => (disk.state = state));
    },
    pause: (ms) => world.sleep(ms).then(() => (object.isAlive ? undefined : never)),
    random: () => String(world.random()),
  });
  const map = new Place(world, (object) => {
    let isAwake = false;
    const works = new ClusterMap({
      ...hostOf(object),
      shard: (index) => ({
        take: (table, move) =>
          call(world, object, shard(index), (works) => works.shard(table, index).take(table, move)),
        learn: (table) => call(world, object, shard(index), (works) => works.shard(table, index).learn(table)),
      }),
      async wake() {
        if (isAwake) return;
        isAwake = true;
        while (await works.round()) await hostOf(object).pause(50);
        isAwake = false;
      },
    });
    return works;
  });
  const shard = (index) =>
    (shards[index] ??= new Place(world, (object) => {
      const slots = new Keys(object, slotOf, latest);
      const host = {
        ...hostOf(object),
        slots,
        map: {
          table: () => call(world, object, map, (works) => works.table(born)),
          fence: (move, attempt) => call(world, object, map, (works) => works.fence(move, attempt)),
        },
        pull: (other, table, pull) =>
          call(world, object, shard(other), (works) => works.shard(table, other).give(table, pull)),
      };
      let works = object.state && new Shard(host);
      return {
        shard: (table, index) => (works ??= new Shard(host, { index, table })),
        async request(epoch, key, value) {
          if (!works) {
            const table = await host.map.table();
            works ??= new Shard(host, { index, table });
          }
          await works.meet(epoch);
          let reply = slots.run(key, value);
          while (reply === "HELD") {
            await works.settled;
            reply = slots.run(key, value);
          }
          return { reply, table: works.table };
        },
      };
    }));

  const known = { table: tableAtBirth(born) };
  let isOver = false;
  let acknowledged = 0;
  /** Runs a command as a client does; undefined where nobody can tell whether it was. */
  async function command(key, value) {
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
  const problems = [];
  const isOneOf = (value, done, tried) =>
    Array.from({ length: tried - done + 1 }, (_, at) => left(done + at)).includes(value);
  const writers = keys.map(async (key) => {
    let [done, tried] = [0, 0];
    const check = (value, what) => {
      if (!isOneOf(value, done, tried))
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
    return { key, done, tried };
  });
  const mapped = (work) => call(world, undefined, map, work);
  // The map's alarm rings until all is done, whatever ends meanwhile.
  const ring = () => {
    if (map.disk.state && map.get().works.isBusy) map.get().works.reshard(map.get().state.table.shards);
    world.after(500, ring);
  };
  ring();
  const isSettled = () => map.disk.state !== undefined && !map.get().works.isBusy;

  for (let change = 0; change < 3; change++) {
    const size = 1 + world.upTo(7);
    const asked = (async () => {
      for (;;) {
        try {
          await mapped((works) => (works.table(born), works.reshard(size)));
          return;
        } catch {
          // It is asked again.
        }
      }
    })();
    let isAsked = false;
    void asked.then(() => (isAsked = true));
    // Objects end while it is at it.
    for (let round = 0; round < 30; round++) {
      await world.run(() => false, world.upTo(80));
      if (world.chance(0.4)) {
        const places = [map, ...shards.filter(Boolean)];
        places[world.upTo(places.length)].end();
      }
    }
    const isPatient = world.chance(0.7);
    assert.ok(
      await world.run(() => isAsked && (!isPatient || isSettled()), 600_000),
      `moves do not end: ${JSON.stringify(map.disk.state)}`,
    );
  }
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
  for (const { key, done, tried } of ends) {
    const places = shards.flatMap((place, index) => (place?.disk.keys.has(key) ? [index] : []));
    assert.deepEqual(
      places.filter((place) => place !== owners[slotOf(key)]),
      [],
      `${key} is in one place`,
    );
    const value = shards[owners[slotOf(key)]]?.disk.keys.get(key) ?? 0;
    assert.ok(isOneOf(value, done, tried), `${key}: ${value} is none of ${done} to ${tried}`);
  }
  return { acknowledged, moves: map.disk.state.nextMove - 1 };
}

/** Plans move as little as can be, to equal parts. */
function plans() {
  const random = randomOf(7);
  for (let round = 0; round < 60; round++) {
    let table = tableAtBirth(1 + Math.floor(random() * 40));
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

plans();
let [acknowledged, moves] = [0, 0];
for (let seed = FIRST; seed < FIRST + SEEDS; seed++) {
  try {
    const played = await play(seed);
    acknowledged += played.acknowledged;
    moves += played.moves;
  } catch (error) {
    console.log(`seed ${seed} (CACHELET_SEED=${seed} CACHELET_SEEDS=1 plays it again)`);
    throw error;
  }
}
assert.ok(moves > SEEDS && acknowledged > 100 * SEEDS, `${moves} moves, ${acknowledged} writes`);
console.log(
  `${SEEDS} seeds: ${moves} moves, ${acknowledged} acknowledged writes, each found once. 2 passed, 0 failed, 0 skipped`,
);
