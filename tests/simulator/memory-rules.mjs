// When the database may evict keys or refuse a request: the rule of docs/memory-reference.md. Only stored data displaces data
// below the floor. Above it, a request evicts at most the bytes that it lacks. Needs are estimated generously, so that
// they hold for any reasonable implementation, but the floor depends on no such estimate.
import { MB } from "../memory/support/values.mjs";
import { Failure, kilobytes } from "./failure.mjs";

/**
 * What a request takes in the model, in bytes.
 * @typedef {object} Cost
 * @property {number} request
 * @property {number} reply
 * @property {number} elements the number of arguments, reply elements and stored elements
 * @property {number} result the growth of the data, or the size of the values that it stores
 * @property {number} assumed what it would store at most, judged by its arguments alone
 * @property {number} deleted the size of a result that it may store and then delete
 * @property {number} copied the size of values that are documented to need a copy, such as a string that grows
 * @property {number} named the size of the keys that it names
 * @property {number} own the size of its valid writes, without their copies
 * @property {number} grown the new size of the largest value that it creates or extends
 * @property {number} received the size of its request and argument lists, which is all it needs before validation
 * @property {boolean} isInvalid whether it consists of plain commands that fail even without a limit
 */

/**
 * The model's data before a request, in bytes. It excludes keys and values that `maxstorage` can move out.
 * @typedef {object} Data
 * @property {number} bytes
 * @property {number} largest the size of the largest key, wherever its value is
 */

/** @type {Cost} */
export const NO_COST = {
  request: 0,
  reply: 0,
  elements: 0,
  result: 0,
  assumed: 0,
  deleted: 0,
  copied: 0,
  named: 0,
  own: 0,
  grown: 0,
  received: 0,
  isInvalid: false,
};

/** A buffer that doubles holds three times its contents while it moves, and the log holds another copy. */
const COPIES = 4;
export const BYTES_PER_ELEMENT = 64;

/** The most that start-up memory, the stack, static data and the reserve take of `memoryLimit`. */
const MAX_FIXED_BYTES = MB;

/** MEMORY USAGE in the model differs from the database's allocations by up to this share. */
const MEASURING_ERROR = 0.02;

/** A write up to this size may evict before validation, if earlier writes have filled the memory. */
export const SMALL_WRITE_BYTES = 16 << 10;

/** Buffers and the simulator's own commands, which count toward `maxmemory`. */
const MAXMEMORY_SLACK = 192 << 10;

/** Eviction for `maxstorage` may free this much more than the excess. */
const MAXSTORAGE_SLACK = 128 << 10;

/** With `maxstorage`, a key of this size has a value that is large enough to be stored. */
export const MAX_RESIDENT_BYTES = 2048;

/** After the value store has failed, the engine moves no values out for this long. */
const STORE_RETRY_MS = 1000;

/** The stack, static data, the emergency reserve and fragmentation, which `used_memory` does not include. */
const unusable = (memoryLimit) => 1.25 * MB + memoryLimit / 16;

/** A value that cannot move out leaves this much more free than other data does. See docs/maxstorage-reference.md. */
const LEFT_BY_OVERSIZED = MB;

export const sum = (numbers) => numbers.reduce((total, number) => total + number, 0);
export const largestOf = (numbers) => numbers.reduce((a, b) => Math.max(a, b), 0);

const needOf = ({ request, reply, elements, result, assumed, copied }) =>
  COPIES * (request + reply + Math.max(result, assumed)) + BYTES_PER_ELEMENT * elements + 2 * copied;

export class MemoryRules {
  /** Writes leave room for a copy of the largest element. */
  largestElement = 0;
  /** The size of the log and replication buffers before the request. They too are copied when they grow. */
  buffered = 0;
  /** The size of the log that waits for the store after the request, in or outside the engine's memory. */
  waitingLog = 0;
  /** The fixed memory that counts toward both limits. */
  startup = 0;
  backlog = 0;

  /** Whether the store is full below `maxstorage`. Every paged key then takes space that eviction can free. */
  isDiskFull = false;

  /** With `maxstorage`, the bytes that count toward it before the request and after it. */
  #stored = [0, 0];
  /** The bytes of the paged keys at those times. */
  #paged = [0, 0];
  /** Whether the value store has failed so recently that memory cannot be freed by moving values out. */
  #hasRecentFault = () => false;

  /** `report` takes each Failure. The run goes on, because all sides still have the same data. */
  constructor({ memoryLimit, maxmemory, maxstorage, policy, store, replicaLimit }, report) {
    // docs/memory-reference.md states this limit. It applies before the command is known, so also to one that stores nothing.
    const readers = Number(store !== "none") + Number(replicaLimit !== null);
    this.maxRequest = (baseline) =>
      readers > 0 && this.memoryLimit > 0 ? (this.memoryLimit - MB - baseline) / (readers === 1 ? 6 : 8) : Infinity;
    // The log's record of an eviction takes back some of its memory, until the command ends.
    this.deletionBytes = store === "none" ? 0 : 24;
    Object.assign(this, { memoryLimit, maxmemory, maxstorage, policy, report });
  }

  #floorAfter(fixedBytes) {
    const half = ((this.memoryLimit || Infinity) - fixedBytes - this.backlog) / 2;
    return Math.max(0, Math.min((this.maxmemory || Infinity) - this.startup - this.backlog, half));
  }

  /** The fixed memory is known only within bounds, so each check uses the floor that favours the engine. */
  get minFloor() {
    return this.#floorAfter(MAX_FIXED_BYTES);
  }

  get maxFloor() {
    return this.#floorAfter(this.startup);
  }

  get slack() {
    return this.maxFloor / 10;
  }

  /** With `maxstorage`, a larger value stays in memory. */
  get maxMovable() {
    return Math.min(this.memoryLimit / 3 || Infinity, this.maxmemory || Infinity, this.maxstorage);
  }

  /** Whether a failing or full value store may keep values in memory that could otherwise move out. */
  mayKeepValues(used) {
    return this.#hasRecentFault() || this.#mayFillStorage(used, 0);
  }

  beginObservation() {
    this.#stored[0] = this.#stored[1];
    this.#paged[0] = this.#paged[1];
  }

  /** Paged keys count toward `maxstorage` only beyond this size. */
  get #uncountedKeyBytes() {
    return this.isDiskFull ? 0 : Math.min(this.memoryLimit || Infinity, this.maxmemory || Infinity);
  }

  noteStored(valueBytes, keyBytes = 0) {
    this.#stored[1] = valueBytes + Math.max(0, keyBytes - this.#uncountedKeyBytes);
    this.#paged[1] = keyBytes;
  }

  /** Whether evicting paged keys can have freed storage: those that remain still nearly count toward the limit. */
  countsPagedKeys({ named }) {
    return Math.max(...this.#paged) > 0 && this.#paged[1] + named + MAXSTORAGE_SLACK > this.#uncountedKeyBytes;
  }

  get hasRecentFault() {
    return this.#hasRecentFault();
  }

  noteFault(clock) {
    const until = clock.now + STORE_RETRY_MS;
    this.#hasRecentFault = () => clock.now <= until;
  }

  /** Whether `maxstorage` may be reached, if `added` bytes and all data in memory are moved to the store. */
  #mayFillStorage(used, added) {
    return this.maxstorage > 0 && Math.max(...this.#stored) + used + added > this.maxstorage;
  }

  /** Whether `maxstorage` justifies evicting stored data of these `sizes`: the store is still nearly full afterwards. */
  isStorageFull(used, { request, result, named }, sizes) {
    if (this.policy === "noeviction" || !this.#mayFillStorage(used, request + result)) return false;
    // The last victim can be much larger than the excess, and the request itself can delete or replace stored values.
    return this.maxstorage - this.#stored[1] <= largestOf(sizes) + request + result + named + MAXSTORAGE_SLACK;
  }

  /** By how much `needed` more bytes may exceed `memoryLimit` when `used` bytes are in use. */
  #overLimit(used, needed) {
    if (this.memoryLimit === 0) return -Infinity;
    return used + needed + 2 * (this.largestElement + this.buffered) + unusable(this.memoryLimit) - this.memoryLimit;
  }

  #overMaxmemory(used, added) {
    return this.maxmemory === 0 ? -Infinity : used + added + MAXMEMORY_SLACK - this.maxmemory;
  }

  #describe(used, { request, reply, result }) {
    const sizes = Object.entries({ "in use": used, request, reply, result });
    return sizes.map(([name, bytes]) => `${name} ${kilobytes(bytes)}`).join(", ");
  }

  /** Whether a refusal is justified whatever the request would have done. */
  isFull(used, request) {
    if (this.policy.startsWith("allkeys")) return false;
    const mayGrow = request.hasFlag("denyoom") || request.form !== "plain";
    if (mayGrow && this.#overMaxmemory(used, 2 * request.bytes) > 0) return true;
    return this.#overLimit(used, COPIES * request.bytes) > 0;
  }

  /** Checks an OOM reply for which {@link isFull} is false. `baseline` is the memory in use that is not data. */
  checkRefusal(request, { used, baseline, data }, cost, error) {
    // The model has no memory limit, so its own refusal comes from a fixed limit of scripts or JSON documents.
    if (cost.reply === Infinity || this.#hasRecentFault()) return;
    const report = (kind) =>
      this.report(new Failure(`${kind}: ${request.label}`, `${error}: ${this.#describe(used, cost)}`));
    if (error.includes("OOM value too large to move to storage")) {
      if (!/memoryLimit|maxmemory|maxstorage/.test(error)) report("OOM names no limit");
      if (!this.#mayOutgrowMemory(baseline + data.bytes, cost)) report("OOM for a value that fits or can move out");
      return;
    }
    if (error.includes("storage is full")) return this.isDiskFull ? undefined : report("OOM although SQLite has space");
    if (error.includes("'maxstorage'") && this.#mayFillStorage(used, cost.request + cost.result)) return;
    // With an eviction policy, one write may not store a value that exceeds `maxmemory`.
    if (this.#overMaxmemory(0, 1.25 * Math.max(cost.result, cost.deleted)) > 0 && this.policy !== "noeviction") return;

    const isPlain = request.form === "plain";
    const added = 2 * cost.request + (isPlain && request.wire.length === 1 ? 0 : cost.result + cost.deleted);
    const fitsMaxmemory = (bytes) => (isPlain && !request.hasFlag("denyoom")) || this.#overMaxmemory(bytes, added) <= 0;
    const fitsLimit = (bytes) => this.#overLimit(bytes, needOf(cost)) <= 0;
    if (fitsLimit(used) && fitsMaxmemory(used)) return report("OOM with enough free memory");
    if (!this.policy.startsWith("allkeys") || cost.request > this.maxRequest(baseline)) return;

    // Keys leave whole, so eviction stops above the floor if the next one exceeds the slack.
    const reachable = this.maxFloor + Math.max(0, data.largest - this.slack) - cost.own;
    const remaining = Math.max(cost.named, Math.min(data.bytes, reachable));
    if (fitsLimit(baseline + this.waitingLog + remaining) && fitsMaxmemory(baseline + cost.named))
      report("OOM although the floor leaves room");
  }

  /** Whether {@link checkIsolation} applies: the request is one small command, and the store has space for any data. */
  mustSpare(used, request) {
    const isSmall = request.wire.length === 1 && request.form === "plain" && request.bytes <= SMALL_WRITE_BYTES;
    return this.maxstorage > 0 && isSmall && !request.usesOtherKeys && !this.isDiskFull && !this.mayKeepValues(used);
  }

  /**
   * Checks an OOM reply to such a request, however full the memory is. An oversized value must not make commands on other
   * keys fail. `pinnedBytes` is the other data that stays in memory, which the manual allows to fill it.
   */
  checkIsolation(request, pinnedBytes, cost, error) {
    if (pinnedBytes > this.maxMovable / 2 || Math.max(cost.reply, cost.result) > SMALL_WRITE_BYTES) return;
    // Writes leave room to load any stored value, but not to copy it or to let it grow.
    const onlyLoads = request.hasFlag("fast") && !request.hasFlag("denyoom");
    if (cost.named > (onlyLoads ? (1 - MEASURING_ERROR) * this.maxMovable : SMALL_WRITE_BYTES)) return;
    const message = `${error}: its keys have ${kilobytes(cost.named)}`;
    this.report(new Failure(`other keys cause OOM: ${request.label}`, message));
  }

  /** Whether a write may leave a value that can neither move out nor stay beside the `resident` bytes. */
  #mayOutgrowMemory(resident, cost) {
    const size = (1 + MEASURING_ERROR) * Math.max(cost.grown, cost.named + cost.own);
    if (!this.maxstorage || cost.own === 0 || size <= this.maxMovable) return false;
    // A value that could move out until now is not yet among the resident bytes.
    const added = cost.own + (cost.named <= this.maxMovable ? cost.named : 0);
    const isOverLimit = this.#overLimit(resident, needOf(cost) + LEFT_BY_OVERSIZED) > 0;
    return this.#overMaxmemory(resident, added + this.slack) > 0 || isOverLimit;
  }

  /** Checks that a short read, alone or in a script, has not evicted its own keys from a database that was not full. */
  checkSpared(request, used, victims) {
    const isShortRead = !request.writes && request.wire.length === 1 && request.bytes < 1024;
    if (!isShortRead || this.#overMaxmemory(used, 0) > 0 || this.#overLimit(used, 0) > 0) return;
    // The scripts declare no keys, so the engine cannot know those of later commands when it evicts for an earlier one.
    const own = victims.find(({ key }) => request.keyNames.includes(key) && request.commands[0].includes(key));
    if (own)
      this.report(new Failure(`a read evicts its key: ${request.label}`, `${own.key}, ${kilobytes(used)} in use`));
  }

  /** Whether earlier writes may have made eviction due, which any command then does. */
  #isEvictionDue(data, cost) {
    const used = this.startup + this.backlog + data.bytes;
    const isSmallWrite = cost.assumed > 0 && cost.request <= SMALL_WRITE_BYTES;
    return this.#overMaxmemory(used, 0) > 0 || (isSmallWrite && this.#overLimit(used, 0) > 0);
  }

  /** Checks the data that remains. `sizes` are the victims' parts of `data`. With `isRefused`, the request got OOM. */
  checkFloor(label, data, cost, sizes, isRefused = false) {
    if (sizes.length === 0) return;
    // Such a write must be refused instead of evicting, unless its value can just move out.
    const growsUnmovable = this.maxstorage > 0 && cost.grown > (1 - MEASURING_ERROR) * this.maxMovable;
    const own = isRefused || growsUnmovable ? 0 : cost.own;
    const mayOvershoot = !growsUnmovable && (own > 0 || this.#isEvictionDue(data, cost));
    const lastKey = mayOvershoot ? largestOf(sizes) : 0;
    const remaining = data.bytes - sum(sizes);
    if (remaining + own + lastKey >= (0.9 - MEASURING_ERROR) * this.minFloor) return;
    const message = `${sizes.length} keys were evicted, leaving ${kilobytes(remaining)} of ${kilobytes(data.bytes)}`;
    const bounds = `floor ${kilobytes(this.minFloor)}, request ${kilobytes(cost.request)}, own size ${kilobytes(own)}`;
    this.report(new Failure(`eviction below the floor: ${label}`, `${message}: ${bounds}`));
  }

  /** Checks that a request lacked the memory of victims of these `sizes`. With `isRefused`, it got OOM nevertheless. */
  checkEviction(label, { before, after }, cost, sizes, isRefused = false) {
    if (sizes.length === 0 && this.policy !== "noeviction") return;
    const hasFailed = isRefused || cost.isInvalid;
    const { request, result, elements } = hasFailed ? NO_COST : cost;
    // Evicting a stored value frees only its key.
    const isStored = (size) => this.maxstorage > 0 && size <= this.maxMovable;
    const freed = sizes.map((size) => (isStored(size) ? Math.min(size, MAX_RESIDENT_BYTES) : size));
    // Memory can also have gone to something else that stays, such as the replication backlog.
    const used = Math.max(before, after + sum(this.#hasRecentFault() ? sizes : freed) - result);
    const lacking = Math.max(
      this.#overMaxmemory(used, 2 * request + result + BYTES_PER_ELEMENT * elements),
      this.#overLimit(used, hasFailed ? cost.received : needOf(cost)),
    );
    // The last victim can be much larger than the memory that was still missing.
    const taken = (1 - MEASURING_ERROR) * (sum(freed) - largestOf(freed)) - this.deletionBytes * sizes.length;
    if (this.policy !== "noeviction" && lacking > 0 && taken <= lacking + this.slack) return;
    const kind = `${lacking > 0 ? "excessive" : "needless"} eviction${hasFailed ? " for a refused request" : ""}`;
    const message = `${sizes.length} keys of ${kilobytes(sum(sizes))} were evicted: ${this.#describe(before, cost)}, afterwards ${kilobytes(after)}`;
    this.report(new Failure(`${kind}: ${label}`, message));
  }
}
