// When the database may evict keys or refuse a request. The bounds are generous, so that they hold for any reasonable
// implementation, but they never depend on the size of the keys that a command only reads.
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
 * @property {number} preliminary what it takes before its whole need can be known: its request, and JSON matches
 * @property {number} named the size of the keys that it names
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
  preliminary: 0,
  named: 0,
};

/** A buffer that doubles holds three times its contents while it moves, and the log holds another copy. */
const COPIES = 4;
const BYTES_PER_ELEMENT = 64;

/** docs/memory.md counts about 90 bytes for each value of a script. Nested arrays are values too, but not elements. */
const SCRIPT_BYTES_PER_ELEMENT = 112;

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

export class MemoryRules {
  /** Writes leave room for a copy of the largest element. */
  largestElement = 0;
  /** The size of the log and replication buffers before the request. They too are copied when they grow. */
  buffered = 0;
  /** The size of the log that waits for the store after the request, in or outside the engine's memory. */
  waitingLog = 0;

  /** With `maxstorage`, the bytes in the value store before the request and after it. */
  #stored = [0, 0];
  /** Whether the value store has failed so recently that memory cannot be freed by moving values out. */
  #hasRecentFault = () => false;

  /** `report` takes each Failure. The run goes on, because all sides still have the same data. */
  constructor({ memoryLimit, maxmemory, maxstorage, policy, store, replicaLimit }, report) {
    // docs/memory.md states this limit. It applies before the command is known, so also to one that stores nothing.
    const readers = Number(store !== "none") + Number(replicaLimit !== null);
    this.maxRequest = (baseline) =>
      readers > 0 && this.memoryLimit > 0 ? (this.memoryLimit - MB - baseline) / (readers === 1 ? 6 : 8) : Infinity;
    // The log's record of an eviction takes back some of its memory, until the command ends.
    this.deletionBytes = store === "none" ? 0 : 24;
    Object.assign(this, { memoryLimit, maxmemory, maxstorage, policy, report });
  }

  beginObservation() {
    this.#stored[0] = this.#stored[1];
  }

  noteStored(bytes) {
    this.#stored[1] = bytes;
  }

  noteFault(clock) {
    const until = clock.now + STORE_RETRY_MS;
    this.#hasRecentFault = () => clock.now <= until;
  }

  /** Whether `maxstorage` may be reached, if `added` bytes and all values in memory are moved to the store. */
  #mayFillStorage(used, added) {
    return this.maxstorage > 0 && Math.max(...this.#stored) + used + added > this.maxstorage;
  }

  /** Whether `maxstorage` justifies evicting stored values of these `sizes`: the store is still nearly full afterwards. */
  isStorageFull(used, { request, result, named }, sizes) {
    if (this.policy === "noeviction" || !this.#mayFillStorage(used, request + result)) return false;
    // The last victim can be much larger than the excess, and the request itself can delete or replace stored values.
    const largest = sizes.reduce((a, b) => Math.max(a, b), 0);
    return this.maxstorage - this.#stored[1] <= largest + request + result + named + MAXSTORAGE_SLACK;
  }

  /** By how much a request may exceed `memoryLimit` when `used` bytes are in use. */
  #overLimit(used, { request, reply, elements, result, assumed, copied }) {
    if (this.memoryLimit === 0) return -Infinity;
    const needed = COPIES * (request + reply + Math.max(result, assumed)) + BYTES_PER_ELEMENT * elements + 2 * copied;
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
    return this.#overLimit(used, { ...NO_COST, request: request.bytes }) > 0;
  }

  /** Checks an OOM reply for which {@link isFull} is false. `baseline` is the memory in use that is not data. */
  checkRefusal(request, used, baseline, cost, error) {
    // The model has no memory limit, so its own refusal comes from a fixed limit of scripts or JSON documents.
    if (cost.reply === Infinity || this.#hasRecentFault()) return;
    if (error.includes("'maxstorage'") && this.#mayFillStorage(used, cost.request + cost.result)) return;
    const fits = (bytes) =>
      this.#overLimit(bytes, cost) <= 0 &&
      (this.#overMaxmemory(
        bytes,
        2 * cost.request + (request.wire.length > 1 || request.form !== "plain" ? cost.result + cost.deleted : 0),
      ) <= 0 ||
        (request.form === "plain" && !request.hasFlag("denyoom")));
    // With an eviction policy, one write may not store a value that exceeds `maxmemory`.
    if (this.#overMaxmemory(0, 1.25 * Math.max(cost.result, cost.deleted)) > 0 && this.policy !== "noeviction") return;
    const report = (kind) =>
      this.report(new Failure(`${kind}: ${request.label}`, `${error}: ${this.#describe(used, cost)}`));
    // docs/memory.md: writes fail while the store is this far behind.
    const isStoreBehind = request.writes && this.waitingLog > this.memoryLimit / 2;
    // Nor is anything evicted for a script whose values take more than 40% of the limit.
    const values = /^(?:eval|fcall)/.test(request.form) ? 2 * cost.reply + SCRIPT_BYTES_PER_ELEMENT * cost.elements : 0;
    const isExempt = cost.request > this.maxRequest(baseline) || isStoreBehind || values > 0.4 * this.memoryLimit;
    const mustEvict = this.policy.startsWith("allkeys") && !isExempt;
    if (fits(used)) report("OOM with enough free memory");
    else if (mustEvict && fits(baseline + cost.named)) report("OOM although eviction would make room");
  }

  /** Checks that a short read, alone or in a script, has not evicted its own keys from a database that was not full. */
  checkSpared(request, used, victims) {
    const isShortRead = !request.writes && request.wire.length === 1 && request.bytes < 1024;
    if (!isShortRead || this.#overMaxmemory(used, 0) > 0 || this.#overLimit(used, NO_COST) > 0) return;
    // The scripts declare no keys, so the engine cannot know those of later commands when it evicts for an earlier one.
    const own = victims.find(({ key }) => request.keyNames.includes(key) && request.commands[0].includes(key));
    if (own)
      this.report(new Failure(`a read evicts its key: ${request.label}`, `${own.key}, ${kilobytes(used)} in use`));
  }

  /** Checks the eviction of keys of these `sizes`. With `isRefused`, the request failed nevertheless. */
  checkEviction(label, { before, after }, cost, sizes, isRefused = false) {
    const counted = isRefused ? { ...NO_COST, copied: cost.preliminary } : cost;
    const total = sizes.reduce((sum, size) => sum + size, 0);
    if ((sizes.length === 0 || this.#hasRecentFault()) && this.policy !== "noeviction") return;
    // Memory can also have gone to something else that stays, such as the replication backlog.
    const used = Math.max(
      before,
      after + (this.maxstorage ? Math.min(total, MAX_RESIDENT_BYTES * sizes.length) : total) - counted.result,
    );
    const added = 2 * counted.request + counted.result + BYTES_PER_ELEMENT * counted.elements;
    const allowed = Math.max(this.#overMaxmemory(used, added), this.#overLimit(used, counted));
    // The last victim can be much larger than the memory that was still missing.
    const excess = total - sizes.reduce((a, b) => Math.max(a, b), 0) - this.deletionBytes * sizes.length;
    if (this.policy !== "noeviction" && allowed > 0 && excess <= 1.25 * allowed) return;
    const kind = isRefused
      ? "eviction for a refused request"
      : allowed > 0
        ? "excessive eviction"
        : "needless eviction";
    const message = `${sizes.length} keys of ${kilobytes(total)} were evicted: ${this.#describe(before, cost)}, afterwards ${kilobytes(after)}`;
    this.report(new Failure(`${kind}: ${label}`, message));
  }
}
