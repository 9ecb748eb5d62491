// Simulated time, Durable Objects and RPC for ../slot-migration.test.mjs.

/** Mulberry32. */
export function randomOf(seed) {
  let state = seed * 0x9e3779b9;
  return () => {
    state = (state + 0x6d2b79f5) | 0;
    let t = Math.imul(state ^ (state >>> 15), 1 | state);
    t = (t + Math.imul(t ^ (t >>> 7), 61 | t)) ^ t;
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32;
  };
}

/** A simulated clock and event queue. Time jumps to the next event when the current ones have run. */
export class World {
  now = 0;
  /** Whether messages can be lost, late or duplicated. */
  isUnreliable = true;
  /** Pending events by time, each list in insertion order. */
  #events = new Map();
  #moments = [];
  constructor(seed) {
    this.random = randomOf(seed);
  }
  chance = (share) => this.random() < share;
  mishap = (share) => this.isUnreliable && this.chance(share);
  upTo = (limit) => Math.floor(this.random() * limit);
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
  /** Runs events until `isOver()` is true or the time limit passes. Returns false in the latter case. */
  async run(isOver, maxMs) {
    const end = this.now + maxMs;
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

/** A simulated Durable Object across restarts: its storage persists while instances start and stop. */
export class Place {
  /** The durable state. */
  disk = { state: undefined, keys: new Map() };
  object;
  isDown = false;
  /** The shortest time that a reply takes. */
  latency = 1;
  constructor(world, make) {
    this.world = world;
    this.make = make;
  }
  /** Returns the running instance, and starts one if there is none. */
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

/** One instance of an object. Like Cloudflare's output gate, it holds messages until earlier writes are durable. */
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
    // Only the first pending write schedules a flush, which stores all of them in order.
    if (this.#unwritten.length === 1) world.after(world.upTo(5), () => this.#flush());
  }
  #flush() {
    if (!this.isAlive) return;
    const all = this.#unwritten.splice(0);
    for (const { change } of all) change(this.place.disk);
    for (const { after } of all) for (const go of after) go();
  }
  /** Resolves when all writes so far are durable. Never resolves if the instance stops first. */
  written() {
    const last = this.#unwritten.at(-1);
    return last ? new Promise((go) => last.after.push(go)) : Promise.resolve();
  }
  end() {
    this.isAlive = false;
  }
}

export const never = new Promise(() => {});

/** An RPC to `place`. The request and the reply may be lost or late, and a request from an object may arrive twice. */
export async function call(world, from, place, work) {
  await from?.written();
  let callee;
  let isDone = false;
  const reach = async () => {
    await world.sleep(world.mishap(0.03) ? world.upTo(3000) : 1 + world.upTo(10));
    if (world.mishap(0.03)) return never;
    if (place.isDown) throw new Error("the object is unreachable");
    const object = (callee = place.get());
    // Errors pass the output gate too.
    const answer = await (async () => work(object.works))().finally(() => object.written());
    if (!object.isAlive) throw new Error("the object ended");
    await world.sleep(place.latency + world.upTo(10));
    if (world.mishap(0.03)) return never;
    return answer;
  };
  if (from && world.mishap(0.05)) reach().catch(() => {});
  // A lost message causes an error after a timeout, as a broken connection does.
  const isBroken = () => world.isUnreliable || callee?.isAlive === false;
  const timeout = async () => {
    do await world.sleep(5_000);
    while (!isDone && !isBroken());
    throw new Error("no answer");
  };
  const answer = await Promise.race([reach(), timeout()]).finally(() => {
    isDone = true;
    // A caller that has stopped receives nothing, not even an error.
    if (from && !from.isAlive) return never;
  });
  return answer;
}
