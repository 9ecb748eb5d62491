// Finds the keys whose values cannot be in the value store. Evicting those frees nothing of `maxstorage`.
import { contentsOf, idOf } from "./contents.mjs";

/** Values are stored from 1 KB on, but the engine only estimates the size of a collection. */
const MIN_STORED_STRING = 1024;
const MIN_STORED_COLLECTION = 512;

export class Residency {
  #model;
  /** The names of the keys whose values DEBUG UNLOAD-VALUES may have stored, however small they are. */
  #unloaded = new Set();

  constructor(model) {
    this.#model = model;
  }

  async noteUnload() {
    for (const { key } of await this.#model.targets()) this.#unloaded.add(key);
  }

  /** A command such as RENAME passes a stored value on to another key. */
  noteRequest({ names, keyNames }) {
    if (names.some((name) => /^(?:rename|copy)/.test(name)) && keyNames.some((key) => this.#unloaded.has(key)))
      for (const key of keyNames) this.#unloaded.add(key);
  }

  /** Filters the `sizes` of victims down to the resident ones. The model has not yet run the `request`. */
  async residentSizes(victims, sizes, request) {
    if (request?.names.includes("swapdb")) return [];
    const model = this.#model;
    const types = await model.askEach(victims, (key) => ["TYPE", key]);
    const keys = victims.filter((_, at) => types[at] === "hash").map(({ key }) => key);
    const hashes = await contentsOf(model.control, { keys });
    const isResident = ({ db, key }, at) => {
      if (types[at] === "none" || (request?.writes && request.keyNames.includes(key))) return false;
      if (hashes.get(idOf(db, key))?.["field TTLs"]) return true;
      return (
        !this.#unloaded.has(key) && sizes[at] < (types[at] === "string" ? MIN_STORED_STRING : MIN_STORED_COLLECTION)
      );
    };
    return sizes.filter((_, at) => isResident(victims[at], at));
  }
}
