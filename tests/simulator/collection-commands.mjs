// What the generators of commands for long collections share. They see no replies, so they only estimate what a key
// contains. data.mjs expands their placeholders.
import { range } from "../memory/support/values.mjs";

/** About the length that keys reach. */
export const USUAL_LENGTH = 400;

/** Size 0 is an integer. The rare sizes exceed a leaf, and then a node. */
const SIZES = [0, 0, 8, 8, 8, 12, 20, 70];
const RARE_SIZES = [300, 300, 5000, 9000];
const RARE_INTERVAL = 53;

/** @param {number} index */
export function elementOf(index) {
  const sizes = index % RARE_INTERVAL === 0 ? RARE_SIZES : SIZES;
  return `<member:${index}:${sizes[index % sizes.length]}>`;
}

/** Each returns the arguments that follow the command's name. `other` is a key of the same kind. */
export const KEY_COMMANDS = {
  COPY: (make, key, other) => [key, make.inheriting(key, other), "REPLACE"],
  RENAME: (make, key, other) => [key, make.inheriting(key, other)],
  RESTORE: (make, key, other) => [make.inheriting(key, other), 0, `<dump:${key}>`, "REPLACE"],
  PEXPIRE: (make, key) => [key, make.pick([50, 3000, 600_000, 86_400_000])],
  PERSIST: (_, key) => [key],
  UNLINK: (_, key) => [key],
  OBJECT: (_, key) => ["ENCODING", key],
};

/** @param {unknown[]} words nested arrays of strings and numbers */
export const argvOf = (...words) => words.flat(Infinity).map(String);

const isBlocking = ([name]) => name.startsWith("B");

/** A subclass provides `command(key)`, which returns one command, and `growth(key, count)`, which returns a step. */
export class CollectionCommands {
  /** For each key, the number of elements or IDs that have been generated. */
  added;

  /**
   * @param {import("./random.mjs").Random} random
   * @param {string[]} keys
   */
  constructor(random, keys) {
    this.random = random;
    this.keys = keys;
    this.added = new Map(keys.map((key) => [key, 1]));
  }

  pick(items) {
    return this.random.pick(items);
  }

  maybe(...words) {
    return this.random.percent(50) ? words : [];
  }

  rarely(...words) {
    return this.random.percent(20) ? words : [];
  }

  count(max = USUAL_LENGTH) {
    return this.random.logUniform(1, max);
  }

  /** A distance from one end: short, or anywhere. */
  distance() {
    return this.pick([this.count() - 1, this.random.below(USUAL_LENGTH)]);
  }

  position() {
    return this.pick([this.distance(), -1 - this.distance()]);
  }

  limit() {
    return this.maybe("LIMIT", this.distance(), this.count());
  }

  /** The index of a new element. */
  next(key) {
    const index = this.added.get(key);
    this.added.set(key, index + 1);
    return index;
  }

  /** The index of an element that the key may still have. */
  recent(key) {
    const added = this.added.get(key);
    return added - (this.distance() % added);
  }

  /** Notes that `target` receives the contents of `source`, and returns it. */
  inheriting(source, target) {
    const added = Math.max(this.added.get(source), this.added.get(target));
    this.added.set(source, added).set(target, added);
    return target;
  }

  anyKey() {
    return this.pick(this.keys);
  }

  /** The steps that give every key its first elements. */
  firstSteps() {
    return this.keys.map((key) => this.growth(key, USUAL_LENGTH / 2 + this.random.below(USUAL_LENGTH)));
  }

  /** A `request` step with one command, or with several that mostly use the same key. */
  request(usualKey) {
    const { random } = this;
    if (random.percent(8)) return this.growth(usualKey);
    const key = usualKey ?? this.anyKey();
    const count = random.percent(70) ? 1 : 2 + random.below(5);
    const commands = range(count, () => this.command(random.percent(80) ? key : this.anyKey()));
    // Inside a transaction, a blocking command returns at once.
    if (commands.some(isBlocking)) return { kind: "request", form: "multi", commands };
    return { kind: "request", form: count === 1 ? "plain" : this.pick(["multi", "eval", "fcall"]), commands };
  }
}
