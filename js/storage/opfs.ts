// The origin private file system, in a dedicated worker: the one place where browsers have files that are read, written and
// flushed at once. Opening takes a while; from then on the store is synchronous, as a directory of files is in Node.
//
// Files are opened, made and renamed only with a promise, so objects are not files of their own. What is opened once:
//
//   objects           the bytes of what was put, each object in an extent of 4 KiB blocks; what is free is known from the index
//   log-0 … log-7     what is appended to, one object each; beyond eight, an append writes its object anew
//   index-0, index-1  which object is where: two, so that one can be written anew while the other counts
//
// An index, numbers little-endian:
//
//   header    "CLI1"       generation u32   check u32                    the higher generation counts
//   record    length u32   check u32        JSON: [name, offset, length]   an object in `objects`
//                                                 [name, log]              an object in a log
//                                                 [name]                   no object
//   zeros     room for records to come, so that a full disk does not keep anything from being deleted
//
// A record is the change: what it names is flushed before it is written, and what it frees is used again after it was flushed.
// Its check covers the generation too, so that what is left of an older index is not read as a part of this one. A torn record
// is the last one, and ends the index. Freed extents are overwritten with zeros, so that deleted values cannot be read from the file.
//
// Open files are locked: no other worker can open the store meanwhile. Who finds them locked asks, over a BroadcastChannel, whether
// somebody has it: a worker that has just ended, as when its page is loaded again, holds its files for a while and does not answer.
// Who is to take the store over asks its owner to let go; an owner that does not answer keeps it.
//
// When the site's data is deleted, Firefox closes the files, and Chromium lets their owner write on into files that no longer have a
// name, and holds whoever closes one for ever. No event tells, so the owner asks every second whether they are there, and files that are not stay open.
// Chromium 148 also keeps the new files locked when that worker has ended, until the browser is started again.
import { checkOptions } from "../errors/options.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Limits, Operation, Storage, Store, ValueStore } from "./adapter.js";
import { checkIfDeleted, type DeletionOptions, enqueue, heldHere, SAVE_POINTS, takenError } from "./internal/browser.js";
import { check, closed } from "./internal/contract.js";
import { PackedValues } from "./internal/packed-values.js";

const limits: Limits = { object: 2 ** 30, operations: 100_000, bytes: 2 ** 31 };

const LOGS = 8;
const BLOCK = 4096;
const COPY_BYTES = 256 << 10;
const MAGIC = 0x31494c43;
const HEADER = 12;
/** Room that an index has for deletions, and by how much it grows. */
const RESERVE = 16 << 10;
const GROWTH = 64 << 10;
/** Bytes of an index, and times its bytes when it was written anew, from which it is written anew. */
const LARGE = 256 << 10;
const TIMES = 4;
/** Bytes that wait to be free, from which the index is flushed for them. */
const WAITING = 16 << 20;
/** How long a worker that has just ended may still hold its files, and one that is asked to let go; milliseconds. */
const LINGER = 3_000;
const ANSWER = 2_000;
/** How often the owner checks whether its files were deleted. */
const WATCH_INTERVAL_MS = 1_000;

/** A file, open for this worker alone. */
interface File {
  read(bytes: Uint8Array, options: { at: number }): number;
  write(bytes: Uint8Array, options: { at: number }): number;
  truncate(size: number): void;
  getSize(): number;
  flush(): void;
  close(): void;
}

/** What a store has open. */
interface Files {
  readonly objects: File;
  readonly indexes: readonly [File, File];
  readonly logs: File[];
}

const all = ({ objects, indexes, logs }: Files) => [objects, ...indexes, ...logs];

const INDEXES = ["index-0", "index-1"] as const;

export type OpfsOptions = DeletionOptions;

/** Objects in a directory of the origin private file system, which is made where there is none. Opens in dedicated workers. */
export function opfs(directory: string, options: OpfsOptions = {}): Storage {
  checkOptions("opfs", options, { ifDeleted: 1 });
  const description = `OPFS "${directory}"`;
  const settings = { directory, description, restores: checkIfDeleted(options) === "restore" };
  return {
    description,
    open: ({ takeOver = false, discard = false } = {}) => openFiles(settings, takeOver, discard),
    enqueue: (open) => enqueue(description, open),
  };
}

interface Settings {
  readonly directory: string;
  readonly description: string;
  readonly restores: boolean;
}

async function openFiles(settings: Settings, takeOver: boolean, discard: boolean): Promise<Store> {
  const { directory, description } = settings;
  const root = (globalThis.navigator as Navigator | undefined)?.storage?.getDirectory;
  if (!root) throw new StorageError(`${description}: the origin private file system is not available. It requires a browser page served over HTTPS or from localhost`);
  if (!("createSyncAccessHandle" in FileSystemFileHandle.prototype)) {
    throw new StorageError(`${description}: synchronous file access works in dedicated workers only. Open the database inside a new Worker(), not in a page, shared worker or service worker`);
  }
  const channel = new BroadcastChannel(`cachelet ${description}`);
  const owner = new Owner(description);
  try {
    if (takeOver) channel.postMessage("let go");
    const files = await (takeOver ? openAll(directory, description, ANSWER) : openAll(directory, description, LINGER, owner));
    return new OpfsStore(settings, files, channel, owner, discard);
  } catch (error) {
    channel.close();
    owner.close();
    throw error;
  }
}

/** Whether somebody has a store; whoever has one answers that. */
class Owner {
  readonly #channel: BroadcastChannel;
  isThere = false;

  constructor(description: string) {
    this.#channel = new BroadcastChannel(`cachelet ${description} owner`);
    this.#channel.onmessage = ({ data }) => (this.isThere ||= data === "here");
    this.#channel.postMessage("who");
  }

  /** It is this worker. */
  answer(): void {
    this.#channel.onmessage = ({ data }) => data === "who" && this.#channel.postMessage("here");
  }

  close(): void {
    this.#channel.close();
  }
}

async function folderOf(directory: string, create: boolean): Promise<FileSystemDirectoryHandle> {
  let folder = await navigator.storage.getDirectory();
  for (const part of directory.split("/").filter(Boolean)) folder = await folder.getDirectoryHandle(part, { create });
  return folder;
}

/** Chromium never settles `createSyncAccessHandle()` if the garbage collector takes its handle meanwhile. */
const opening = new Set<FileSystemFileHandle>();

function accessHandle(handle: FileSystemFileHandle): Promise<File> {
  opening.add(handle);
  return (handle as unknown as { createSyncAccessHandle(): Promise<File> }).createSyncAccessHandle().finally(() => opening.delete(handle));
}

/** Opens the files; `patience` is how long whoever has them may take to let go, unless it is an `owner` that is to keep them. */
async function openAll(directory: string, description: string, patience: number, owner?: Owner): Promise<Files> {
  const opened: File[] = [];
  try {
    const folder = await folderOf(directory, true);
    const open = async (name: string) => {
      const file = await accessHandle(await folder.getFileHandle(name, { create: true }));
      opened.push(file);
      return file;
    };
    // Whoever has this one has the store.
    const objects = await claim(() => open("objects"), description, patience, owner);
    const others = [...INDEXES, ...Array.from({ length: LOGS }, (_, log) => `log-${log}`)];
    const [first, second, ...logs] = await Promise.all(others.map((name) => claim(() => open(name), description, ANSWER)));
    return { objects, indexes: [first!, second!], logs };
  } catch (error) {
    for (const file of opened) file.close();
    throw failure(description, error);
  }
}

/** What a file that another has open is refused with: by the standard, and in WebKit. */
const LOCKED = ["NoModificationAllowedError", "InvalidStateError"];

/** Opens a file, trying for a while where another has it. */
async function claim(open: () => Promise<File>, description: string, patience: number, owner?: Owner): Promise<File> {
  for (const until = Date.now() + patience; ; ) {
    try {
      return await open();
    } catch (error) {
      if (!LOCKED.includes((error as Error).name)) throw error;
      if (owner?.isThere || Date.now() > until) throw takenError(description, "Close it there first", error);
      await new Promise((wake) => setTimeout(wake, 20));
    }
  }
}

function failure(description: string, error: unknown): StorageError {
  if (error instanceof StorageError) return error;
  const { name, message } = error as Error;
  return new StorageError(`${description}: ${name === "QuotaExceededError" ? "browser storage quota exceeded" : message || name}`, error);
}

/** Where an object is: in `objects`, or in a log. */
type Place = { readonly offset: number; readonly length: number } | LogPlace;
interface LogPlace {
  readonly log: number;
  size: number;
}

/** A part of `objects`. */
interface Extent {
  readonly offset: number;
  readonly size: number;
}

/** A record of an index. */
type Change = readonly [name: string, offset: number, length: number] | readonly [name: string, log: number] | readonly [name: string];

class OpfsStore implements Store {
  readonly description: string;
  readonly limits = limits;
  readonly synchronous = true;
  readonly atomic = false;
  readonly appends = true;
  readonly logs = true;
  readonly eventual = false;
  readonly savePoints = SAVE_POINTS;
  readonly inBrowser = true;
  discarded: string | undefined;
  readonly #directory: string;
  readonly #restores: boolean;
  #onEmptied: ((done: Promise<void>) => void) | undefined;
  #watching: ReturnType<typeof setInterval> | undefined;
  #checking: Promise<boolean> | undefined;
  /** The listener knows that the files are gone, and new ones could not be opened yet. */
  #isReported = false;
  /** Free space may hold old bytes. */
  #needsScrub = false;
  #files: Files;
  #values: PackedValues | undefined;
  readonly #channel: BroadcastChannel;
  readonly #owner: Owner;
  readonly #places = new Map<string, Place>();
  readonly #space = new Space();
  #freeLogs: number[] = [];
  /** Logs that were emptied since their files were opened. */
  readonly #emptiedLogs = new Set<number>();
  /** The files of empty logs that were closed in order to be opened again. */
  readonly #closedLogs = new WeakSet<File>();
  /** Logs that have to be flushed. */
  readonly #dirty = new Set<LogPlace>();
  /** What the index does not name any more, once it is flushed. */
  #leaving: (Extent | number)[] = [];
  #leavingBytes = 0;
  /** The index that counts, where its next record goes, how long its file is, and what it had when it was written. */
  #generation = 0;
  #at = 0;
  #room = 0;
  #written = 0;
  #isIndexDirty = false;
  /** Why nothing goes any more; and why not before the files are opened again. */
  #why: StorageError | undefined;
  #gone: StorageError | undefined;

  constructor({ description, directory, restores }: Settings, files: Files, channel: BroadcastChannel, owner: Owner, discard: boolean) {
    this.#restores = restores;
    this.description = description;
    this.#directory = directory;
    this.#files = files;
    this.#channel = channel;
    this.#owner = owner;
    try {
      this.#load(discard);
    } catch (error) {
      for (const file of all(files)) file.close();
      throw failure(description, error);
    }
    channel.onmessage = () => void this.#end(new StorageTakenError(`${description} was taken over by another instance`));
    owner.answer();
    heldHere.set(description, this);
  }

  /** An object that was appended to occupies one of the few logs until it is replaced. */
  get values(): ValueStore {
    return (this.#values ??= new PackedValues(this, { rewritesFinished: true }));
  }

  get #objects(): File {
    return this.#files.objects;
  }

  get #indexes(): readonly [File, File] {
    return this.#files.indexes;
  }

  get #logs(): readonly File[] {
    return this.#files.logs;
  }

  get #index(): File {
    return this.#indexes[this.#generation & 1]!;
  }

  /** Reads the index that counts, and from it what is free. */
  #load(discard = false): void {
    this.#values?.reset();
    this.#places.clear();
    this.#dirty.clear();
    [this.#freeLogs, this.#leaving, this.#leavingBytes] = [[], [], 0];
    const generations = this.#indexes.map((file, index) => {
      const header = read(file, 0, Math.min(HEADER, file.getSize()));
      const view = new DataView(header.buffer);
      if (header.length < HEADER || view.getUint32(0, true) !== MAGIC || view.getUint32(8, true) !== checkOf(header.subarray(0, 8), 0)) return 0;
      const generation = view.getUint32(4, true);
      return (generation & 1) === index ? generation : 0;
    });
    this.#generation = Math.max(...generations);
    if (this.#generation === 0) {
      // Before the first index is on the disk nothing else is written.
      if (this.#objects.getSize() > 0 || this.#logs.some((file) => file.getSize() > 0)) {
        if (!discard) throw new StorageError(`${this.description}: the index is corrupt`);
        this.discarded = "the index is corrupt";
        for (const file of all(this.#files)) {
          file.truncate(0);
          file.flush();
        }
      }
      this.#rewrite();
    }
    const bytes = read(this.#index, 0, this.#index.getSize());
    this.#at = HEADER;
    for (let record; (record = recordAt(bytes, this.#at, this.#generation)); this.#at += 8 + record.length) this.#apply(JSON.parse(new TextDecoder().decode(record)) as Change);
    this.#written = this.#at;
    this.#room = bytes.length;
    // The last owner may have ended before it flushed. What is built upon what it left must not outlive it, and what it freed
    // must not be used while an older index could come back.
    const places = [...this.#places.values()];
    const logs = new Set(places.flatMap((place) => ("log" in place ? [place.log] : [])));
    for (const log of logs) this.#logs[log]!.flush();
    this.#index.flush();
    this.#space.reset(places.flatMap((place) => ("log" in place ? [] : [extentOf(place)])));
    this.#logs.forEach((_, log) => logs.has(log) || this.#clearLog(log));
    this.#needsScrub = true;
    this.#settle();
    // What is behind may be a torn record, over which shorter ones would be read with its end.
    if (bytes.subarray(this.#at).some((byte) => byte !== 0)) this.#rewrite();
  }

  /** The index that counts, as others see it; undefined where its name is gone. */
  async #seen(): Promise<FileSystemFileHandle | undefined> {
    try {
      return await (await folderOf(this.#directory, false)).getFileHandle(INDEXES[this.#generation & 1]!);
    } catch (error) {
      if ((error as Error).name === "NotFoundError") return undefined;
      throw error;
    }
  }

  async #isThere(): Promise<boolean> {
    // A write may come between the two sizes. Only a size that stayed the same during the look is evidence.
    for (;;) {
      const [generation, size] = [this.#generation, this.#index.getSize()];
      const file = await (await this.#seen())?.getFile();
      if (!file) return false;
      if (file.size === this.#index.getSize()) return true;
      if (generation === this.#generation && size === this.#index.getSize()) return false;
    }
  }

  onEmptied(listener: (done: Promise<void>) => void): void {
    if (this.#restores) return;
    this.#onEmptied = listener;
    // A failure is reported by the next write.
    this.#watching ??= setInterval(() => this.present().catch(() => {}), WATCH_INTERVAL_MS);
  }

  present(): Promise<boolean> {
    // A check in progress may have looked before a deletion.
    const check = () => this.#check();
    const checking = (this.#checking = this.#checking?.then(check, check) ?? check());
    return checking.finally(() => this.#checking === checking && (this.#checking = undefined));
  }

  async #check(): Promise<boolean> {
    if (this.#why) throw this.#why;
    // Only closed or missing files mean a deletion. Any other failure must not cost the data.
    const isThere = () => this.#isThere().catch((error: unknown) => (["InvalidStateError", "NotFoundError"].includes((error as Error).name) ? false : Promise.reject(failure(this.description, error))));
    if (!this.#gone && (await isThere())) return true;
    if (this.#why) throw this.#why;
    this.#gone ??= new StorageError(`${this.description} is closed: the browser cleared or revoked the storage`);
    const wasReported = this.#isReported;
    try {
      const files = await openAll(this.#directory, this.description, LINGER);
      if (this.#why) {
        for (const file of all(files)) file.close();
        throw this.#why;
      }
      this.#files = files;
      this.#load();
      if (this.#places.size > 0) void this.#end(new StorageTakenError(`${this.description} was taken over by another instance`));
      if (this.#why) throw this.#why;
      this.#gone = undefined;
    } finally {
      // Only now, so that the listener can write.
      this.#isReported = this.#gone !== undefined;
      if (!wasReported) this.#onEmptied?.(Promise.resolve());
    }
    return this.#onEmptied !== undefined && !wasReported;
  }

  clear(): void | Promise<void> {
    try {
      this.#try(() => {
        // An index without records is an empty store. Shortening it needs no space.
        this.#index.truncate(HEADER);
        try {
          this.#load();
        } catch (error) {
          void this.#end(failure(this.description, error));
          throw error;
        }
      });
    } catch (error) {
      if (!this.#gone && ((error as Error).cause as Error | undefined)?.name !== "InvalidStateError") throw error;
      // The browser has closed the files, which it does to delete them.
      return this.present().then(() => {});
    }
  }

  #apply(change: Change): void {
    const [name, at, length] = change;
    if (at === undefined) this.#places.delete(name);
    else if (length === undefined) this.#places.set(name, { log: at, size: this.#logs[at]!.getSize() });
    else this.#places.set(name, { offset: at, length });
  }

  /** Writes the other index, with what is there now, and goes on with that one. Where it cannot, the one that counts is as it was. */
  #rewrite(): void {
    const generation = this.#generation + 1;
    const records = [...this.#places].map(([name, place]) => recordOf("log" in place ? [name, place.log] : [name, place.offset, place.length], generation));
    const length = records.reduce((sum, record) => sum + record.length, HEADER);
    const bytes = new Uint8Array(length + GROWTH);
    let at = HEADER;
    for (const record of records) {
      bytes.set(record, at);
      at += record.length;
    }
    const file = this.#indexes[generation & 1]!;
    file.truncate(0);
    writeAll(file, bytes, 0);
    file.flush();
    // From here on it counts.
    writeAll(file, headerOf(generation), 0);
    file.flush();
    this.#generation = generation;
    this.#at = this.#written = length;
    this.#room = bytes.length;
    this.#isIndexDirty = false;
    this.#settle();
  }

  /** Keeps the index from growing without end. */
  #tidy(): void {
    if (this.#at > Math.max(LARGE, TIMES * this.#written)) {
      try {
        this.#rewrite();
      } catch {
        // There is no room for another one now. This one goes on.
        this.#indexes[(this.#generation + 1) & 1]!.truncate(0);
        this.#written = this.#at;
      }
    }
    if (this.#leavingBytes > WAITING) this.#flushIndex();
  }

  /** Writes a change to the index, then does it. */
  #change(change: Change): void {
    const record = recordOf(change, this.#generation);
    const isDeletion = change.length === 1;
    if (this.#at + record.length + (isDeletion ? 0 : RESERVE) > this.#room) this.#grow(record.length, isDeletion);
    writeAll(this.#index, record, this.#at);
    this.#at += record.length;
    this.#isIndexDirty = true;
    const [name] = change;
    const old = this.#places.get(name);
    if (old) {
      if ("log" in old) {
        this.#dirty.delete(old);
        this.#leaving.push(old.log);
      } else {
        const extent = extentOf(old);
        this.#leaving.push(extent);
        this.#leavingBytes += extent.size;
      }
    }
    this.#apply(change);
  }

  #grow(length: number, isDeletion: boolean): void {
    try {
      writeAll(this.#index, new Uint8Array(GROWTH), this.#room);
      this.#room += GROWTH;
    } catch (error) {
      if (!isDeletion || this.#at + length > this.#room) throw error;
    }
  }

  /** What the index has left is free, once it is flushed. */
  #settle(): void {
    const freed = this.#leaving.filter((left) => typeof left !== "number");
    // If a truncation fails, the next call must not free the same log or extent again: it may be in use by then.
    let done = 0;
    try {
      for (const left of this.#leaving) {
        if (typeof left === "number") this.#clearLog(left);
        else this.#space.release(left);
        done++;
      }
    } finally {
      this.#leaving = this.#leaving.slice(done);
    }
    this.#leavingBytes = 0;
    if (this.#objects.getSize() > this.#space.end) this.#objects.truncate(this.#space.end);
    this.#scrub(this.#needsScrub ? this.#space.free : freed);
  }

  /** Overwrites the old bytes in free extents. */
  #scrub(extents: readonly Extent[]): void {
    try {
      for (const { offset, size } of extents) {
        const end = Math.min(offset + size, this.#space.end);
        for (let at = offset; at < end; at += COPY_BYTES) {
          const bytes = read(this.#objects, at, Math.min(COPY_BYTES, end - at));
          if (bytes.some((byte) => byte !== 0)) writeAll(this.#objects, bytes.fill(0), at);
        }
      }
      this.#needsScrub = false;
    } catch {
      // Some file systems need free space to overwrite. The deletions that make space must succeed, so the next one tries again.
      this.#needsScrub = true;
    }
  }

  /** Empties a log. That is flushed with what the next object begins with there. */
  #clearLog(log: number): void {
    const file = this.#logs[log]!;
    if (this.#closedLogs.has(file)) return;
    if (file.getSize() > 0) {
      file.truncate(0);
      this.#emptiedLogs.add(log);
    }
    this.#freeLogs.push(log);
  }

  /** Chromium counts the largest size of a file against the quota until the file is closed. After a failure, the log stays unused. */
  async #reopenLog(log: number): Promise<void> {
    const files = this.#files;
    const isCurrent = () => files === this.#files && !this.#why && !this.#gone;
    // This fails if the file was deleted, in which case it must not be closed.
    const handle = await (await folderOf(this.#directory, false)).getFileHandle(`log-${log}`);
    if (!isCurrent() || !this.#freeLogs.includes(log)) return;
    this.#freeLogs = this.#freeLogs.filter((other) => other !== log);
    this.#closedLogs.add(files.logs[log]!);
    files.logs[log]!.close();
    const file = await accessHandle(handle);
    if (!isCurrent()) return file.close();
    files.logs[log] = file;
    this.#freeLogs.push(log);
  }

  /** Does what may fail with the files. */
  #try<T>(work: () => T): T {
    if (this.#why ?? this.#gone) throw this.#why ?? this.#gone;
    try {
      return work();
    } catch (error) {
      // A failed write may have left bytes behind.
      this.#needsScrub = true;
      if ((error as Error).name === "QuotaExceededError") {
        for (const log of this.#freeLogs) if (this.#emptiedLogs.delete(log)) this.#reopenLog(log).catch(() => {});
      }
      throw failure(this.description, error);
    }
  }

  /** Gives the files back, for this reason. */
  async #end(why: StorageError): Promise<void> {
    if (this.#why) return;
    this.#why = why;
    clearInterval(this.#watching);
    if (heldHere.get(this.description) === this) heldHere.delete(this.description);
    this.#channel.close();
    this.#owner.close();
    if (await this.#seen().catch(() => true)) for (const file of all(this.#files)) file.close();
  }

  get(name: string): Uint8Array | undefined {
    return this.#try(() => {
      const place = this.#places.get(name);
      if (!place) return undefined;
      return "log" in place ? read(this.#logs[place.log]!, 0, place.size) : read(this.#objects, place.offset, place.length);
    });
  }

  read(name: string, offset: number, target: Uint8Array): number | undefined {
    return this.#try(() => {
      const place = this.#places.get(name);
      if (!place) return undefined;
      const [file, start, length] = "log" in place ? [this.#logs[place.log]!, 0, place.size] : [this.#objects, place.offset, place.length];
      return readInto(file, start + offset, target.subarray(0, Math.max(length - offset, 0)));
    });
  }

  list(prefix: string): string[] {
    return this.#try(() => [...this.#places.keys()].filter((name) => name.startsWith(prefix)).sort());
  }

  write(operations: readonly Operation[], durable: boolean): void {
    this.#try(() => {
      check(this, operations);
      const extents = this.#place(operations);
      try {
        this.#do(operations, extents);
      } catch (error) {
        for (const extent of extents.values()) this.#space.release(extent);
        throw error;
      }
      if (durable) this.#flush();
      // Deleted objects are overwritten only after this flush.
      else if (operations.some(({ kind }) => kind === "delete")) this.#flushIndex();
      this.#tidy();
    });
  }

  /** In order: nothing may outlive what stands before it in its write. What was used of the extents is taken out. */
  #do(operations: readonly Operation[], extents: Map<number, Extent>): void {
    let appended: string | undefined;
    for (const [index, operation] of operations.entries()) {
      const { kind, name } = operation;
      if (appended !== undefined && (kind !== "append" || name !== appended)) this.#flushNamed(appended);
      appended = undefined;
      if (kind === "append") {
        if (index > 0) this.#flushIndex();
        this.#append(name, operation.bytes);
        appended = name;
      } else if (kind === "put") {
        this.#change([name, extents.get(index)!.offset, operation.bytes.length]);
        extents.delete(index);
      } else if (this.#places.has(name)) {
        this.#change([name]);
      }
    }
  }

  /** Writes the bytes of what is put where there is room, and flushes them; by the number of the operation. */
  #place(operations: readonly Operation[]): Map<number, Extent> {
    const extents = new Map<number, Extent>();
    try {
      for (const [index, operation] of operations.entries()) {
        if (operation.kind !== "put") continue;
        const extent = this.#space.take(operation.bytes.length);
        extents.set(index, extent);
        writeAll(this.#objects, operation.bytes, extent.offset);
      }
    } catch (error) {
      for (const extent of extents.values()) this.#space.release(extent);
      throw error;
    }
    if ([...extents.values()].some(({ size }) => size > 0)) this.#flushing(() => this.#objects.flush());
    return extents;
  }

  #append(name: string, bytes: Uint8Array): void {
    const old = this.#places.get(name);
    // An empty append must succeed over quota, so it must not move the object to a log.
    if (old && bytes.length === 0) return;
    if (!old || !("log" in old)) return this.#begin(name, old, bytes);
    const file = this.#logs[old.log]!;
    try {
      writeAll(file, bytes, old.size);
    } catch (error) {
      file.truncate(old.size);
      throw error;
    }
    old.size += bytes.length;
    this.#dirty.add(old);
  }

  /** Appends to what is in no log yet: it goes there, or is written anew. */
  #begin(name: string, old: { offset: number; length: number } | undefined, bytes: Uint8Array): void {
    const { offset, length } = old ?? { offset: 0, length: 0 };
    const copyTo = (file: File, at: number) => {
      for (let done = 0; done < length; done += COPY_BYTES) writeAll(file, read(this.#objects, offset + done, Math.min(COPY_BYTES, length - done)), at + done);
      writeAll(file, bytes, at + length);
    };
    const writeAnew = () => {
      const extent = this.#space.take(length + bytes.length);
      try {
        copyTo(this.#objects, extent.offset);
      } catch (error) {
        this.#space.release(extent);
        throw error;
      }
      this.#flushing(() => this.#objects.flush());
      this.#change([name, extent.offset, length + bytes.length]);
    };
    const log = this.#freeLogs.at(-1);
    if (log === undefined) return writeAnew();
    const file = this.#logs[log]!;
    try {
      // The cleanup after an earlier failure may have failed too.
      if (file.getSize() > 0) file.truncate(0);
      copyTo(file, 0);
      file.flush();
      this.#change([name, log]);
    } catch (error) {
      file.truncate(0);
      // Over quota, no file can grow, but `objects` may have a free extent.
      if ((error as Error).name === "QuotaExceededError" && length + bytes.length <= COPY_BYTES) return writeAnew();
      throw error;
    }
    this.#freeLogs.pop();
  }

  #flushNamed(name: string): void {
    const place = this.#places.get(name);
    if (place && "log" in place) this.#flushLog(place);
  }

  #flushLog(place: LogPlace): void {
    if (!this.#dirty.has(place)) return;
    this.#flushing(() => this.#logs[place.log]!.flush());
    this.#dirty.delete(place);
  }

  #flushIndex(): void {
    if (!this.#isIndexDirty) return;
    this.#flushing(() => this.#index.flush());
    this.#isIndexDirty = false;
    this.#settle();
  }

  /** Flushes. After that failed the system may have dropped what it could not write: what is there has to be read anew. */
  #flushing(flush: () => void): void {
    try {
      flush();
    } catch (error) {
      void this.#end(new StorageError(`${this.description} is closed: a flush failed, so recent writes may be lost. Open it again`, error));
      throw this.#why;
    }
  }

  #flush(): void {
    for (const place of this.#dirty) this.#flushLog(place);
    this.#flushIndex();
  }

  sync(): void {
    this.#try(() => this.#flush());
  }

  async close(): Promise<void> {
    try {
      if (!this.#why && !this.#gone) this.sync();
    } finally {
      await this.#end(closed(this.description));
    }
  }
}

/** What of `objects` is free: extents in order, none beside another, and the end. */
class Space {
  #free: Extent[] = [];
  end = 0;

  get free(): readonly Extent[] {
    return this.#free;
  }

  /** Free is what is not used. */
  reset(used: Extent[]): void {
    this.#free = [];
    this.end = 0;
    for (const extent of used.filter(({ size }) => size > 0).sort((a, b) => a.offset - b.offset)) {
      if (extent.offset > this.end) this.#free.push({ offset: this.end, size: extent.offset - this.end });
      this.end = extent.offset + extent.size;
    }
  }

  /** Room for so many bytes: the first that is large enough, or the end. */
  take(length: number): Extent {
    const { size } = extentOf({ offset: 0, length });
    if (size === 0) return { offset: 0, size };
    const index = this.#free.findIndex((extent) => extent.size >= size);
    if (index < 0) {
      const offset = this.end;
      this.end += size;
      return { offset, size };
    }
    const found = this.#free[index]!;
    if (found.size === size) this.#free.splice(index, 1);
    else this.#free[index] = { offset: found.offset + size, size: found.size - size };
    return { offset: found.offset, size };
  }

  release({ offset, size }: Extent): void {
    if (size === 0) return;
    let index = this.#free.findIndex((extent) => extent.offset > offset);
    if (index < 0) index = this.#free.length;
    const before = this.#free[index - 1];
    const behind = this.#free[index];
    const touchesBefore = before !== undefined && before.offset + before.size === offset;
    const touchesBehind = behind !== undefined && offset + size === behind.offset;
    const merged = { offset: touchesBefore ? before.offset : offset, size: size + (touchesBefore ? before.size : 0) + (touchesBehind ? behind.size : 0) };
    this.#free.splice(index - (touchesBefore ? 1 : 0), (touchesBefore ? 1 : 0) + (touchesBehind ? 1 : 0), merged);
    if (merged.offset + merged.size < this.end) return;
    this.end = merged.offset;
    this.#free.pop();
  }
}

const extentOf = ({ offset, length }: { offset: number; length: number }): Extent => ({ offset, size: Math.ceil(length / BLOCK) * BLOCK });

// Chromium gives the number of an error as if it were one of bytes: 4294967288 where the disk is full.

function read(file: File, at: number, length: number): Uint8Array<ArrayBuffer> {
  const bytes = new Uint8Array(length);
  return bytes.subarray(0, readInto(file, at, bytes));
}

function readInto(file: File, at: number, bytes: Uint8Array): number {
  const { length } = bytes;
  let done = 0;
  while (done < length) {
    const count = file.read(bytes.subarray(done), { at: at + done });
    if (count === 0) break;
    if (count > length - done) throw new DOMException(`read failed (error ${count | 0})`, "UnknownError");
    done += count;
  }
  return done;
}

function writeAll(file: File, bytes: Uint8Array, at: number): void {
  for (let done = 0; done < bytes.length; ) {
    const count = file.write(bytes.subarray(done), { at: at + done });
    if (count === 0 || count > bytes.length - done) throw new DOMException("incomplete write", "QuotaExceededError");
    done += count;
  }
}

/** FNV-1a, begun with the generation. */
function checkOf(bytes: Uint8Array, generation: number): number {
  let hash = 0x811c9dc5 ^ generation;
  for (let index = 0; index < bytes.length; index++) hash = Math.imul(hash ^ bytes[index]!, 0x01000193);
  return hash >>> 0;
}

function headerOf(generation: number): Uint8Array {
  const header = new Uint8Array(HEADER);
  const view = new DataView(header.buffer);
  view.setUint32(0, MAGIC, true);
  view.setUint32(4, generation, true);
  view.setUint32(8, checkOf(header.subarray(0, 8), 0), true);
  return header;
}

function recordOf(change: Change, generation: number): Uint8Array {
  const text = new TextEncoder().encode(JSON.stringify(change));
  const record = new Uint8Array(8 + text.length);
  const view = new DataView(record.buffer);
  view.setUint32(0, text.length, true);
  view.setUint32(4, checkOf(text, generation), true);
  record.set(text, 8);
  return record;
}

/** The record at a place of an index; undefined where none is whole. */
function recordAt(bytes: Uint8Array, at: number, generation: number): Uint8Array | undefined {
  if (at + 8 > bytes.length) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset + at);
  const length = view.getUint32(0, true);
  const text = bytes.subarray(at + 8, at + 8 + length);
  return length > 0 && text.length === length && view.getUint32(4, true) === checkOf(text, generation) ? text : undefined;
}
