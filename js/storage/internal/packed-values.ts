// Stores the values of `maxstorage` in packs: objects of up to 8 MiB, on a synchronous store that appends.
//
// Parts are appended to the active pack, which gets an index when it is full. A deletion changes only memory, until a
// pack is empty or compaction rewrites it. These rules make a crash safe at any point:
//
// - A pack is created by a durable put of its header, so a torn pack differs from an object that is not understood.
// - The active pack is flushed before it is finished. No other pack has parts that are not durable.
// - Compaction writes the new pack with a durable put, and then deletes its sources. Its name spans theirs, so
//   recovery can complete the deletion.
// - No pack is created while an obsolete one may exist. Otherwise, the result of a compaction that seemed to fail
//   could replace packs that have changed since.
import { StorageError, StorageTakenError } from "../../errors/index.js";
import type { ValueStore } from "../adapter.js";
import { isDatabaseObject } from "./object-names.js";
import { planCompaction } from "./pack-compaction.js";
import {
  encodeIndex,
  encodePack,
  encodeRecordHeader,
  HEADER,
  loadPack,
  type PackStore,
  PROBE_BYTES,
} from "./pack-format.js";
import {
  HEADER_BYTES,
  MAX_KEY,
  MAX_PART_BYTES,
  MAX_PARTS,
  PACK_BYTES,
  PACK_OVERHEAD,
  PART_OVERHEAD,
  Pack,
  partitionPoint,
  RECORD_HEADER_BYTES,
} from "./pack.js";

/** The names of all packs start with this. */
export const PACK_PREFIX = "value/";

const MAX_NAME_BYTES = 64;

export interface PackedValuesOptions {
  /** Finish a pack by replacing it with a put, for stores that can append to only a few objects. */
  readonly rewritesFinished?: boolean;
}

/** Everything that is known about the store's packs. */
class State {
  /** In the order of their keys. Each has a live part, except for the active one during a put. */
  packs: Pack[] = [];
  /** The last pack, if it has no index yet. */
  active: Pack | undefined;
  /** The active pack takes no more records, for example because it is torn. */
  isClosed = false;
  /** The active pack has parts that are not durable. */
  isDirty = false;
  /** Objects that could not be parsed. Only `clear()` deletes them. */
  readonly unknown: Pack[] = [];
  /** Names of objects that have yet to be deleted. */
  obsolete: string[] = [];
  /** Recovery found obsolete packs. If the last process crashed, their replacement may not be durable yet. */
  needsSync = false;
  serial = 0;
  lastKey = 0;
  liveCount = 0;
  liveBytes = 0;
  deadBytes = 0;
  /** All bytes deleted so far. Compaction uses it as a clock for retries. */
  deletedBytes = 0;
  /** A write has failed, and no space has been freed since. */
  isShortOfSpace = false;
  /** After a failed compaction, the next one must be at most `bytes` large, until `deletedBytes` reaches `until`. */
  backoff: { bytes: number; until: number } | undefined;

  /** Adds a pack to the totals, or subtracts it. */
  count(pack: Pack, sign: 1 | -1): void {
    this.liveCount += sign * pack.liveCount;
    this.liveBytes += sign * pack.liveBytes;
    this.deadBytes += sign * pack.deadBytes;
  }

  /** Returns the index of the first pack that has a key of at least `key`. */
  seek(key: number): number {
    return partitionPoint(this.packs.length, (index) => this.packs[index]!.lastKey < key);
  }

  /** Replaces consecutive packs, and schedules their deletion. */
  replace(old: readonly Pack[], ...replacement: Pack[]): void {
    this.packs.splice(this.packs.indexOf(old[0]!), old.length, ...replacement);
    for (const pack of replacement) this.count(pack, 1);
    for (const pack of old) {
      this.count(pack, -1);
      this.obsolete.push(pack.name);
      if (pack !== this.active) continue;
      this.active = undefined;
      this.isDirty = this.isClosed = false;
    }
  }
}

/** Reads the index of every pack. A read error is thrown: without all packs, the last ID would be unknown. */
function recover(store: PackStore): State {
  const state = new State();
  const found = store.list(PACK_PREFIX).flatMap((name) => Pack.named(name) ?? []);
  const newest = found.reduce((last, pack) => Math.max(last, pack.last), 0);
  const loaded: Pack[] = [];
  const probe = new Uint8Array(Math.min(PROBE_BYTES, store.limits.object));
  for (const pack of found.sort((a, b) => b.serial - a.serial)) {
    state.serial = Math.max(state.serial, pack.serial);
    if (loaded.some(({ first, last }) => first <= pack.first && pack.last <= last)) {
      state.obsolete.push(pack.name);
      continue;
    }
    const condition = loadPack(store, pack, probe);
    // A crash can tear only the pack that was appended to last. In any other, bytes without records are corruption.
    const isCorrupt = pack.count === 0 && pack.end > HEADER_BYTES && pack.serial !== newest;
    if (condition === "unknown" || isCorrupt) {
      state.unknown.push(pack);
      continue;
    }
    loaded.push(pack);
    if (condition !== "finished" && pack.last === newest && pack.liveCount > 0) {
      state.active = pack;
      state.isClosed = condition === "torn";
    }
  }
  for (const pack of loaded.sort((a, b) => b.first - a.first)) {
    if (pack.liveCount === 0) state.obsolete.push(pack.name);
    // Keys overlap only if a pack was unreadable for a while, and its IDs were used again.
    else if (pack.lastKey >= (state.packs.at(-1)?.firstKey ?? Infinity)) state.unknown.push(pack);
    else state.packs.push(pack);
    if (pack.count > 0) state.lastKey = Math.max(state.lastKey, pack.lastKey);
  }
  for (const pack of state.packs.reverse()) state.count(pack, 1);
  state.needsSync = state.obsolete.length > 0;
  return state;
}

export class PackedValues implements ValueStore {
  readonly #store: PackStore;
  readonly #rewritesFinished: boolean;
  /** Maximum length of a put or an append. */
  readonly #writeBytes: number;
  /** Maximum bytes of a pack's entries. A part that is larger than this has a pack to itself. */
  readonly #capacity: number;
  #loaded: State | undefined;
  /** Set once a flush has failed. */
  #failure: StorageError | undefined;
  #buffer = new Uint8Array();

  constructor(store: PackStore, { rewritesFinished = false }: PackedValuesOptions = {}) {
    this.#store = store;
    this.#rewritesFinished = rewritesFinished;
    this.#writeBytes = Math.min(PACK_BYTES, store.limits.object, store.limits.bytes - MAX_NAME_BYTES);
    this.#capacity = this.#writeBytes - PACK_OVERHEAD;
  }

  get #state(): State {
    if (this.#loaded) return this.#loaded;
    const state = (this.#loaded = recover(this.#store));
    attempt(() => this.#deleteObsolete(state));
    return state;
  }

  put(id: number, part: number, bytes: Uint8Array): void {
    if (this.#failure) throw this.#failure;
    const state = this.#state;
    const key = id * MAX_PARTS + part;
    if (!(id > 0 && part < MAX_PARTS && key > state.lastKey && key <= MAX_KEY && bytes.length <= MAX_PART_BYTES)) {
      throw new StorageError(`${this.#store.description}: part ${part} of value ${id} is out of order or too large`);
    }
    try {
      this.#append(state, this.#packFor(state, bytes.length), key, bytes);
      state.isShortOfSpace = false;
    } catch (error) {
      if (state.active?.liveCount === 0) {
        state.replace([state.active]);
        attempt(() => this.#deleteObsolete(state));
      }
      state.isShortOfSpace = true;
      throw error;
    }
  }

  /** Returns the active pack, after starting a new one if the part does not fit. */
  #packFor(state: State, partBytes: number): Pack {
    const { active } = state;
    if (active) {
      const bytes = active.liveBytes + active.deadBytes + PART_OVERHEAD + partBytes;
      if (!state.isClosed && bytes <= this.#capacity) return active;
      this.#finish(state, active);
    }
    const serial = ++state.serial;
    const pack = new Pack(serial, serial, serial);
    this.#create(state, pack, HEADER);
    state.packs.push(pack);
    return (state.active = pack);
  }

  #append(state: State, pack: Pack, key: number, bytes: Uint8Array): void {
    const record = this.#scratch(RECORD_HEADER_BYTES + bytes.length);
    record.set(bytes, RECORD_HEADER_BYTES);
    encodeRecordHeader(new DataView(record.buffer), 0, pack, key, bytes.length);
    this.#appendBytes(pack, record);
    state.count(pack, -1);
    pack.add(key, record.length, true);
    state.count(pack, 1);
    state.lastKey = key;
    state.isDirty = true;
  }

  /** A record takes several appends only if it is alone in its pack, which is deleted if one of them fails. */
  #appendBytes({ name }: Pack, bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += this.#writeBytes) {
      this.#store.write([{ kind: "append", name, bytes: bytes.subarray(at, at + this.#writeBytes) }], false);
    }
  }

  #finish(state: State, pack: Pack): void {
    if (this.#rewritesFinished && pack.liveBytes <= this.#capacity) return this.#rewrite(state, [pack]);
    this.sync();
    this.#appendBytes(pack, encodeIndex(pack));
    pack.resize(pack.count);
    state.active = undefined;
    state.isClosed = false;
  }

  #create(state: State, { name }: Pack, bytes: Uint8Array): void {
    this.#deleteObsolete(state);
    try {
      this.#store.write([{ kind: "put", name, bytes }], true);
    } catch (error) {
      // The object may exist all the same.
      state.obsolete.push(name);
      attempt(() => this.#deleteObsolete(state));
      // If it is a copy of the active pack, recovery would discard the parts that are appended from now on.
      if (state.active && state.obsolete.length > 0) state.isClosed = true;
      throw error;
    }
  }

  get(id: number, part: number): Uint8Array | undefined {
    const state = this.#state;
    const key = id * MAX_PARTS + part;
    const pack = state.packs[state.seek(key)];
    if (!pack || part >= MAX_PARTS) return undefined;
    const entry = pack.seek(key);
    if (pack.key(entry) !== key || !pack.isLive(entry)) return undefined;
    const bytes = this.#scratch(pack.length(entry) - RECORD_HEADER_BYTES);
    const length = this.#store.read(pack.name, pack.offset(entry) + RECORD_HEADER_BYTES, bytes);
    return length === bytes.length ? bytes : undefined;
  }

  #scratch(length: number): Uint8Array {
    if (this.#buffer.length < length) {
      this.#buffer = new Uint8Array(Math.min(2 * length, RECORD_HEADER_BYTES + MAX_PART_BYTES));
    }
    return this.#buffer.subarray(0, length);
  }

  delete(id: number): void {
    const state = this.#state;
    const start = id * MAX_PARTS;
    const end = start + MAX_PARTS;
    let current: Pack | undefined;
    for (let index = state.seek(start), pack; (pack = state.packs[index]) && pack.firstKey < end;) {
      state.count(pack, -1);
      for (let entry = pack.seek(start); entry < pack.count && pack.key(entry) < end; entry++) {
        if (pack.isLive(entry)) state.deletedBytes += pack.remove(entry);
      }
      state.count(pack, 1);
      current = pack.liveCount > 0 ? pack : undefined;
      if (current) index++;
      else state.replace([pack]);
    }
    attempt(() => this.#compact(state, current));
  }

  /**
   * Deletes empty packs and rewrites at most one. `current`, the pack of the last deletion, is spared: when values are
   * deleted in order, it will soon be empty.
   */
  #compact(state: State, current: Pack | undefined): void {
    if (state.obsolete.length > 0) {
      this.#deleteObsolete(state);
      state.isShortOfSpace = false;
      state.backoff = undefined;
    }
    const { isShortOfSpace, backoff, deletedBytes } = state;
    const sources = planCompaction({
      packs: state.packs,
      capacity: this.#capacity,
      liveBytes: state.liveBytes,
      deadBytes: state.deadBytes - (current?.deadBytes ?? 0),
      isShortOfSpace,
      isEligible: (pack) =>
        pack.retryAt <= deletedBytes && (isShortOfSpace || (pack !== current && pack !== state.active)),
      // Recovery would delete an object whose range lies within that of a newer pack.
      canMerge: (left, right) => !state.unknown.some(({ first, last }) => left.first <= first && last <= right.last),
    });
    if (sources.length === 0) return;
    const bytes = sources.reduce((sum, pack) => sum + pack.liveBytes, 0);
    if (backoff && bytes > backoff.bytes && deletedBytes < backoff.until) return;
    try {
      this.#rewrite(state, sources);
      state.isShortOfSpace = false;
      state.backoff = undefined;
    } catch {
      state.isShortOfSpace = true;
      state.backoff = { bytes: bytes / 2, until: deletedBytes + this.#capacity / 4 };
    }
  }

  /** Replaces consecutive packs with one that has their live parts. */
  #rewrite(state: State, sources: readonly Pack[]): void {
    // After a failed flush, reads may return wrong bytes, and deleting the object would hide the failure.
    if (sources.at(-1) === state.active) this.sync();
    const pack = new Pack(sources[0]!.first, sources.at(-1)!.last, ++state.serial);
    const bytes = encodePack(pack, sources, (source) => this.#readPack(state, source));
    this.#create(state, pack, bytes);
    state.replace(sources, pack);
    attempt(() => this.#deleteObsolete(state));
  }

  #readPack(state: State, pack: Pack): Uint8Array {
    try {
      const bytes = new Uint8Array(pack.end);
      if (this.#store.read(pack.name, 0, bytes) === bytes.length) return bytes;
      throw new StorageError(`${this.#store.description}: "${pack.name}" is missing or truncated`);
    } catch (error) {
      pack.retryAt = state.deletedBytes + 2 * this.#capacity;
      throw error;
    }
  }

  #deleteObsolete(state: State): void {
    if (state.obsolete.length === 0) return;
    if (state.needsSync) this.#store.sync();
    state.needsSync = false;
    this.#deleteObjects(state.obsolete);
    state.obsolete = [];
  }

  /** Deletes durably, so that an object cannot return after its IDs or its serial number have been used again. */
  #deleteObjects(names: readonly string[]): void {
    names.forEach((name, index) => this.#store.write([{ kind: "delete", name }], index === names.length - 1));
  }

  list(first: number, limit: number): number[] {
    const state = this.#state;
    const start = first * MAX_PARTS;
    const ids: number[] = [];
    for (let index = state.seek(start); index < state.packs.length && ids.length < limit; index++) {
      const pack = state.packs[index]!;
      for (let entry = pack.seek(start); entry < pack.count && ids.length < limit; entry++) {
        const id = Math.floor(pack.key(entry) / MAX_PARTS);
        if (pack.isLive(entry) && id !== ids.at(-1)) ids.push(id);
      }
    }
    return ids;
  }

  last(): number {
    return Math.floor(this.#state.lastKey / MAX_PARTS);
  }

  size(): number {
    const { liveBytes, liveCount } = this.#state;
    return liveBytes - liveCount * PART_OVERHEAD;
  }

  sync(): void {
    if (this.#failure) throw this.#failure;
    const state = this.#loaded;
    if (!state?.isDirty) return;
    this.#flush(state.active!);
    state.isDirty = false;
  }

  /**
   * Flushes with an empty, durable append. Unlike `Store.sync()`, that fails if a flush of the object has failed before,
   * even in another caller's write. It also does not wait for a snapshot that is being flushed in the background.
   */
  #flush({ name }: Pack): void {
    try {
      this.#store.write([{ kind: "append", name, bytes: new Uint8Array() }], true);
    } catch (error) {
      const reason = error instanceof Error ? error.message : String(error);
      this.#failure =
        error instanceof StorageTakenError
          ? error
          : new StorageError(`recent values may be lost, so the store must be reopened: ${reason}`, error);
      throw this.#failure;
    }
  }

  clear(): void {
    // If a deletion fails, the next call finds the remaining packs.
    this.#loaded = undefined;
    this.#deleteObjects(this.#store.list(PACK_PREFIX).filter(isDatabaseObject));
    this.#failure = undefined;
  }

  /** Discards all state without any I/O. The store calls this when its objects have been deleted. */
  reset(): void {
    this.#loaded = this.#failure = undefined;
  }
}

/** Runs cleanup that a later call repeats if it fails. */
function attempt(work: () => void): void {
  try {
    work();
  } catch {
    // The caller's own operation does not depend on it.
  }
}
