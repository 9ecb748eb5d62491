// A model of the engine for ../slot-migration.test.mjs. A key is a list whose parts all hold the number of its latest write. Parts
// are exported as appends, so a batch that is lost or applied twice leaves a list of the wrong length.
import { rangesOf } from "../../../dist/cloudflare/cluster/table.js";

const encoder = new TextEncoder();
const decoder = new TextDecoder();

/** The value of a key after write number `write`. Every fifth write deletes the key, which is shown as 0. */
export const left = (write) => (write % 5 === 0 ? 0 : write);

/** What all engines of a cluster share: the keys' shapes, the injected faults and the observations. */
export class Model {
  /** The probability that an export or import of a batch throws. */
  failureRate = 0;
  /** A shard that has this many parts refuses to import more. */
  capacity = Infinity;
  canExport = true;
  /** Parts per batch. By default it is random. */
  batchSize;
  /** Called when a shard has exported a batch. */
  onBatch;
  exports = 0;
  holds = 0;
  batchesWhileHeld = 0;
  latest = new Map();
  problems = [];

  /** @param shapes the slot and the number of parts of each key */
  constructor(shapes) {
    this.shapes = shapes;
  }

  /** Returns a key's value, or 0 if it is absent, and records a problem if it is corrupt. */
  read(keys, key) {
    const parts = keys?.get(key);
    if (!parts) return 0;
    if (parts.length !== this.shapes.get(key).parts || parts.some((part) => part !== parts[0]))
      this.problems.push(`${key} is corrupt: ${parts}`);
    return parts[0];
  }
}

export class Engine {
  #object;
  #model;
  #world;
  #exported;
  /** Keys that remain to be exported, with the number of parts already sent. */
  #pending = new Map();
  #wasted = 0;
  #held;
  /** Commands of sessions, which wait inside the engine and run as soon as the hold is released. */
  #paused = [];
  #served = [];
  #dropped = [];

  constructor(object, model) {
    this.#object = object;
    this.#model = model;
    this.#world = object.place.world;
  }

  #isIn(ranges, key) {
    const { slot } = this.#model.shapes.get(key);
    return ranges?.some(([first, last]) => first <= slot && slot <= last) ?? false;
  }

  #set(key, parts) {
    const change = ({ keys }) => (parts ? keys.set(key, parts) : keys.delete(key));
    change(this.#object);
    this.#object.write(change);
    if (!this.#isIn(this.#exported, key)) return;
    this.#wasted += Math.floor((this.#pending.get(key) ?? 0) / (this.#model.batchSize ?? 4));
    this.#pending.set(key, 0);
  }

  serve(table, index) {
    this.#served = rangesOf(table, index);
  }

  export(ranges) {
    this.#exported = ranges;
    this.#wasted = 0;
    this.#model.exports++;
    const keys = [...this.#object.keys.keys()].filter((key) => this.#isIn(ranges, key));
    this.#pending = new Map(keys.map((key) => [key, 0]));
  }

  pull() {
    const model = this.#model;
    const lengthOf = (key) => this.#object.keys.get(key)?.length ?? 1;
    const commands = [];
    for (let room = model.batchSize ?? 1 + this.#world.upTo(4); room > 0 && this.#pending.size > 0; room--) {
      const [[key, sent]] = this.#pending;
      if (sent === 0) commands.push(["del", key]);
      if (this.#object.keys.has(key)) commands.push(["append", key, this.#object.keys.get(key)[sent]]);
      if (sent + 1 < lengthOf(key)) this.#pending.set(key, sent + 1);
      else this.#pending.delete(key);
    }
    // The worst case: the export has advanced, and the batch is gone.
    if (!model.canExport || this.#world.chance(model.failureRate)) throw new Error("OOM while exporting");
    const left = [...this.#pending].reduce((sum, [key, sent]) => sum + lengthOf(key) - sent, 0);
    if (this.#held) model.batchesWhileHeld++;
    model.onBatch?.(this);
    return { bytes: encoder.encode(JSON.stringify(commands)), left, wasted: this.#wasted };
  }

  hold(ranges) {
    this.#held = ranges;
    this.#model.holds++;
  }

  release() {
    this.#held = undefined;
    for (const resume of this.#paused.splice(0)) resume();
  }

  end() {
    this.#exported = undefined;
    this.#pending.clear();
  }

  take(_, bytes) {
    const { keys } = this.#object;
    const commands = JSON.parse(decoder.decode(bytes));
    const failsAt = this.#world.chance(this.#model.failureRate) ? this.#world.upTo(commands.length) : -1;
    for (const [at, [name, key, part]] of commands.entries()) {
      const isFull = name === "append" && [...keys.values()].flat().length >= this.#model.capacity;
      if (at === failsAt || isFull) throw new Error("OOM while importing");
      this.#set(key, name === "del" ? undefined : [...(keys.get(key) ?? []), part]);
    }
  }

  /** Sometimes takes time, so that the object can restart between a batch and the record of it. */
  async durable() {
    if (this.#world.mishap(0.3)) await this.#object.written();
  }

  drop(kept) {
    this.#dropped = [...this.#object.keys.keys()].filter((key) => !this.#isIn(kept, key));
  }

  dropSome() {
    for (const key of this.#dropped.splice(0, 2)) this.#set(key, undefined);
    return this.#dropped.length > 0;
  }

  /** Runs a client's command, a write unless `value` is 0. Returns the key's value, "MOVED" or "HELD". */
  run(key, value) {
    const model = this.#model;
    if (!this.#isIn(this.#served, key)) return "MOVED";
    if (this.#isIn(this.#held, key)) return "HELD";
    model.read(this.#object.keys, key);
    // A write that arrives after a later one comes from a client that has given up.
    if (value > (model.latest.get(key) ?? 0)) {
      model.latest.set(key, value);
      this.#set(key, left(value) ? Array(model.shapes.get(key).parts).fill(value) : undefined);
    }
    return model.read(this.#object.keys, key);
  }

  /** Like `run`, but waits for a hold to end. */
  runInSession(key, value) {
    const reply = this.run(key, value);
    if (reply !== "HELD") return reply;
    return new Promise((resolve) => this.#paused.push(() => resolve(this.run(key, value))));
  }
}
