// Finds the data that cannot leave memory, and the keys whose eviction frees nothing of `maxstorage`.
import { contentsOf, idOf } from "./contents.mjs";
import { MAX_RESIDENT_BYTES, sum } from "./memory-rules.mjs";
import { everywhere } from "./model.mjs";

/** Values are stored from 1 KB on, but the engine only estimates the size of a collection. */
const MIN_STORED_STRING = 1024;
const MIN_STORED_COLLECTION = 512;

/** The memory of a key whose value is stored, without its name. */
const STORED_KEY_BYTES = 56;
const MAX_STORED_NAME = 8 << 10;

/** Keys are paged up to 10 KB, which the model measures only roughly. */
const MAX_PAGED_BYTES = 12 << 10;

/** The pages of one hash tag take at least this many keys, with the smallest `memoryLimit` of any plan. */
const MAX_TAGGED_KEYS = 10_000;

const TYPES_WITH_PARTS = ["list", "stream", "zset"];

/** A stored root rounds by up to a 1,024th. Tiny parts can take four times the memory of their elements. */
const ROUNDING_SHARE = 4 / 1024;

const hasTag = (key) => /\{.+\}/s.test(key);

/** Whether a command can give a value field TTLs, idempotency IDs or released entries, which keep it in memory. */
const mayPin = ([name, ...args]) =>
  /^(?:hp?expire(?:at)?|h[sg]etex|xidmprecord|xcfgset|xnack)$/i.test(name) ||
  (/^xadd$/i.test(name) && args.some((arg) => /^idmp/i.test(arg)));

export class Residency {
  #model;
  /** The names of the keys whose values DEBUG UNLOAD-VALUES may have stored, however small they are. */
  #unloaded = new Set();
  /** The names of the keys whose values may have to stay in memory, however large they are. */
  #pinned = new Set();
  /** The names of the keys that COPY may have given the same parts. */
  #copied = new Set();

  constructor(model) {
    this.#model = model;
  }

  async noteUnload() {
    for (const { key } of await this.#model.targets()) this.#unloaded.add(key);
  }

  /** A command such as RENAME passes a stored value on to another key. */
  noteRequest({ commands, names, keyNames }) {
    for (const [, key] of commands.filter(mayPin)) this.#pinned.add(key);
    if (names.includes("copy")) for (const key of keyNames) this.#copied.add(key);
    const passOn = (marked, pattern) => {
      if (names.some((name) => pattern.test(name)) && keyNames.some((key) => marked.has(key)))
        for (const key of keyNames) marked.add(key);
    };
    passOn(this.#unloaded, /^(?:rename|copy)/);
    passOn(this.#pinned, /^(?:rename|copy|restore)/);
    passOn(this.#copied, /^rename/);
  }

  /** By how much the live data may exceed the store. Shared parts count twice, and a stored root rounds its size up. */
  async overcountOfParts() {
    const model = this.#model;
    const typesOf = (targets) => model.askEach(targets, (key) => ["TYPE", key]);
    const copies = await typesOf(everywhere([...this.#copied]));
    if (TYPES_WITH_PARTS.some((type) => copies.indexOf(type) !== copies.lastIndexOf(type))) return Infinity;
    const targets = await model.targets();
    const types = await typesOf(targets);
    return sum(await model.sizes(targets.filter((_, at) => TYPES_WITH_PARTS.includes(types[at])))) * ROUNDING_SHARE;
  }

  /** The most memory that each of these keys takes once all data that can move out has done so. */
  unmovableSizes(targets, sizes, maxMovable) {
    const hasCrowdedTag = targets.filter(({ key }) => hasTag(key)).length > MAX_TAGGED_KEYS;
    return targets.map(({ key }, at) => {
      const isPinned = this.#pinned.has(key) || key.length > MAX_STORED_NAME;
      if (isPinned || sizes[at] > maxMovable) return sizes[at];
      if (!hasCrowdedTag || !hasTag(key)) return 0;
      return sizes[at] - key.length >= MAX_RESIDENT_BYTES ? STORED_KEY_BYTES + key.length : sizes[at];
    });
  }

  /** The victims of these `sizes` that cannot count toward `maxstorage`, before the model runs the `request`. */
  async uncountedVictims(victims, sizes, request, countsPagedKeys) {
    if (request?.names.includes("swapdb")) return [];
    const model = this.#model;
    const types = await model.askEach(victims, (key) => ["TYPE", key]);
    const keys = victims.filter((_, at) => types[at] === "hash").map(({ key }) => key);
    const hashes = await contentsOf(model.control, { keys });
    const isUncounted = ({ db, key }, at) => {
      if (types[at] === "none" || (request?.writes && request.keyNames.includes(key))) return false;
      if (countsPagedKeys && sizes[at] <= MAX_PAGED_BYTES) return false;
      if (hashes.get(idOf(db, key))?.["field TTLs"]) return true;
      return (
        !this.#unloaded.has(key) && sizes[at] < (types[at] === "string" ? MIN_STORED_STRING : MIN_STORED_COLLECTION)
      );
    };
    return victims.filter(isUncounted);
  }
}
