// Decides which of the rules in work-rules.mjs applies to a request, and gathers the sizes that it depends on.
import { largestOf, SMALL_WRITE_BYTES, sum } from "./memory-rules.mjs";
import { everywhere } from "./model.mjs";
import { WORK_RULES } from "./work-rules.mjs";

/** A small command names at most this many keys. */
const FEW_KEYS = 4;

/** Receiving a request takes up to this many copies of it, because its buffer doubles. */
const INPUT_COPIES = 3;

const NO_DEMAND = { keys: 0, bytes: 0 };

export class Workload {
  #world;
  #pageBytes = 0;
  #hasStoredValues = false;
  /** The output that replicas had not read before the request. */
  #replicaOutput = 0;
  /** The largest size so far, because a chunk keeps a deleted key until it is rewritten. */
  #largest = 0;

  constructor(world) {
    this.#world = world;
  }

  noteReplicaOutput(bytes) {
    this.#replicaOutput = bytes;
  }

  noteStored(valueBytes, pageBytes) {
    this.#hasStoredValues ||= valueBytes > 0;
    this.#pageBytes = pageBytes;
  }

  /** Follows the size of a key that the model is about to change. The many keys of a pipeline are small. */
  async noteWrite({ keyNames }) {
    const { model, settings } = this.#world;
    if (!settings.maxstorage || keyNames.length > FEW_KEYS) return;
    this.#largest = Math.max(this.#largest, ...(await model.sizes(everywhere(keyNames))));
  }

  /** The keys of one hash tag share a chunk, so they count as one collection. */
  async #measureLargest() {
    const { model } = this.#world;
    const targets = await model.targets();
    const sizes = await model.sizes(targets);
    const totals = new Map();
    for (const [at, { db, key }] of targets.entries()) {
      const id = `${db} ${/\{(.+?)\}/s.exec(key)?.[1] ?? key}`;
      totals.set(id, (totals.get(id) ?? 0) + sizes[at]);
    }
    this.#largest = Math.max(this.#largest, largestOf([...totals.values()]));
  }

  /** `demandOf` may return undefined, to waive the rule. It is slow, so it is called only if `minDemand` does not suffice. */
  async #check(rule, label, work, minDemand, demandOf) {
    const world = this.#world;
    const { memoryLimit, maxmemory, maxstorage } = world.settings;
    if (!maxstorage) return;
    const database = { memoryLimit, maxmemory, pageBytes: this.#pageBytes, hasStoredValues: this.#hasStoredValues };
    const judge = (demand) => rule(label, work, demand, { ...database, largest: this.#largest + this.#replicaOutput });
    world.count("checks of work");
    if (judge(minDemand).length === 0) return;
    const demand = await demandOf();
    if (!demand || judge(demand).length === 0) return;
    await this.#measureLargest();
    for (const failure of judge(demand)) world.report(failure);
  }

  /** Checks a request before the model runs it. `costOf` measures it there. */
  async checkRequest(request, work, isRefused, costOf) {
    const { label, bytes, commands, keyNames } = request;
    const keys = keyNames.length;
    if (isRefused) {
      // Its values are loaded before it runs.
      const demandOf = async () => {
        const named = sum(await this.#world.model.sizes(everywhere(keyNames)));
        return { keys, bytes: INPUT_COPIES * bytes + named };
      };
      return this.#check(WORK_RULES.refused, label, work, { keys, bytes }, demandOf);
    }
    const maxBytes = commands.length * SMALL_WRITE_BYTES;
    if (request.usesOtherKeys || keys > commands.length * FEW_KEYS || bytes > maxBytes) return;
    return this.#check(WORK_RULES.small, label, work, { keys, bytes }, async () => {
      const { result, reply, named } = await costOf();
      const total = Math.max(bytes, result) + reply + named;
      const { partSize, transport } = this.#world.settings;
      const calls = transport === "in-process" && request.form === "plain" ? commands.length : 1;
      const tinyLeaves = partSize && request.writes && request.usesSortedSets ? total / partSize : 0;
      return total <= maxBytes ? { keys, bytes: total, calls, tinyLeaves } : undefined;
    });
  }

  /** The simulator's INFO follows each request, so it is the one that meets any work that the request has left. */
  checkInfo(work) {
    // It counts keys, so it loads the chunks with expired ones. Those are bounded by the memory, not by the request.
    const demandOf = () => (this.#world.expiry.dueBytes > 0 ? undefined : NO_DEMAND);
    return this.#check(WORK_RULES.small, "INFO", work, NO_DEMAND, demandOf);
  }

  /** Checks the total work of many writes to medium collections in turn, each of which adds this many bytes. */
  checkInTurn(group, work, writes, bytes) {
    const mean = Object.fromEntries(Object.entries(work).map(([name, total]) => [name, total / writes]));
    const demand = { keys: 1, bytes };
    return this.#check(WORK_RULES.inTurn, group, mean, demand, () => demand);
  }

  /** Checks open() and one GET of a value of this size. */
  checkWakeUp(work, bytes) {
    const demand = { keys: 1, bytes };
    return this.#check(WORK_RULES.wakeUp, "GET", work, demand, () => demand);
  }
}
