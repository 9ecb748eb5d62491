// A synchronous store for `maxstorage` that fails, fills up and loses power on request. It keeps values in packs, as
// files() does, or in rows that are committed together with the log, as a Durable Object does.
import { built } from "../memory/support/build.mjs";
import { MB } from "../memory/support/values.mjs";
import { Random } from "./random.mjs";

const { StorageError } = await built("errors/index.js");
const { check } = await built("storage/internal/contract.js");
const { PackedValues } = await built("storage/internal/packed-values.js");

/** Objects are small enough for a few megabytes of values to take several packs. */
const LIMITS = { object: 2 * MB, operations: 1000, bytes: 8 * MB };

const ROW_PREFIX = "row/";
const rowName = (id, part) => `${ROW_PREFIX}${id}/${part}`;

/** The used length of each buffer. Views of it never change, so a copy of a map of objects is a snapshot. */
const usedLengths = new WeakMap();

function appended(old = new Uint8Array(), bytes) {
  const length = old.length + bytes.length;
  const hasRoom = usedLengths.get(old.buffer) === old.length && old.buffer.byteLength >= length;
  const grown = new Uint8Array(hasRoom ? old.buffer : new ArrayBuffer(2 * length), 0, length);
  if (!hasRoom) grown.set(old);
  grown.set(bytes, old.length);
  usedLengths.set(grown.buffer, length);
  return grown;
}

/** A value store whose rows are objects of the disk. */
function valueRows(disk, change) {
  const rows = () => [...disk.objects.keys()].filter((name) => name.startsWith(ROW_PREFIX));
  const ids = () => [...new Set(rows().map((name) => Number(name.split("/")[1])))].sort((a, b) => a - b);
  const remove = (names) => change(names.map((name) => ({ kind: "delete", name })));
  return {
    put: (id, part, bytes) => change([{ kind: "put", name: rowName(id, part), bytes }]),
    get: (id, part) => disk.objects.get(rowName(id, part)),
    delete(id) {
      const names = [];
      while (disk.objects.has(rowName(id, names.length))) names.push(rowName(id, names.length));
      remove(names);
    },
    list: (first, limit) =>
      ids()
        .filter((id) => id >= first)
        .slice(0, limit),
    last: () => ids().at(-1) ?? 0,
    sync() {},
    clear: () => remove(rows()),
  };
}

export class Disk {
  /** The objects as a running process sees them. */
  objects;
  /** The objects that the crash of {@link scheduleCrash} has left, once it has happened. The process does not notice. */
  remains;
  /** "full" refuses every write that needs space, and "broken" every write. */
  outage;
  /** The disk becomes "broken" after this many more writes. */
  writesUntilBroken = Infinity;
  /** The percentage of calls to the value store that fail. */
  failurePercent = 0;
  /** The number of errors so far. */
  failures = 0;
  #hasRows;
  #random;
  #durable;
  /** The operations that are not durable, each with its write and the object that it resulted in. */
  #pending = [];
  #crash;
  #values;

  constructor(kind, seed, objects = new Map()) {
    [this.#hasRows, this.#random] = [kind === "rows", new Random(seed)];
    this.#reset(objects);
    this.storage = { description: "simulated disk", open: () => this.#open() };
  }

  #reset(objects) {
    [this.objects, this.#durable, this.#pending] = [new Map(objects), new Map(objects), []];
    this.remains = this.#crash = undefined;
    this.repair();
  }

  /** Ends an outage, including one that has yet to begin. */
  repair() {
    [this.outage, this.writesUntilBroken] = [undefined, Infinity];
  }

  /** Crashes before the operation that follows this many others. */
  scheduleCrash(operations, losesPower) {
    this.commit();
    this.#crash = { operations, losesPower };
  }

  /** Ends the crash, which happens now if it has not yet. */
  restart() {
    const { losesPower } = this.#crash;
    const [durable, pending] = [this.#durable, this.#pending];
    const hasHappened = this.remains !== undefined;
    this.#reset(this.remains ?? this.#survivors());
    // What a killed process has written can still be lost with the power.
    if (!losesPower && !hasHappened && !this.#hasRows) [this.#durable, this.#pending] = [durable, pending];
    for (const operation of this.#pending) operation.isInherited = true;
  }

  /** Makes the writes of a killed process durable. files() does that as it opens, so durable() covers them. */
  flushInherited() {
    while (this.#pending[0]?.isInherited) {
      const { name, result } = this.#pending.shift();
      setObject(this.#durable, name, result);
    }
  }

  /** Ends the transaction of a disk with rows, as the end of an event does in a Durable Object. */
  commit() {
    if (this.#hasRows) this.#flush(new Set());
  }

  /** The last commit for rows. Otherwise, a power loss leaves a prefix of each write and of each object's operations. */
  #survivors() {
    if (this.#hasRows) return new Map(this.#durable);
    if (!this.#crash.losesPower) return new Map(this.objects);
    const [objects, lost] = [new Map(this.#durable), new Set()];
    const lossPercent = this.#random.pick([50, 25, 100 / (this.#pending.length + 1)]);
    for (const { kind, name, length, write, result } of this.#pending) {
      const follows = lost.has(name) || lost.has(write);
      const isLost = follows || this.#random.percent(lossPercent);
      if (isLost) lost.add(name).add(write);
      if (!isLost) setObject(objects, name, result);
      else if (!follows && kind === "append")
        objects.set(name, result.slice(0, result.length - this.#random.below(length + 1)));
    }
    return objects;
  }

  #countOperation() {
    if (this.#crash && !this.remains && this.#crash.operations-- === 0) this.remains = this.#survivors();
  }

  #fail(reason) {
    this.failures++;
    throw new StorageError(`simulated disk: ${reason}`);
  }

  #checkIntact() {
    if (this.writesUntilBroken-- === 0) this.outage = "broken";
    if (this.outage === "broken") this.#fail("I/O error");
  }

  /** Atomic and durable, as in files(). */
  #rename(from, to) {
    this.#checkIntact();
    if (!this.objects.has(from)) return;
    this.#countOperation();
    this.#flush(new Set());
    for (const objects of [this.objects, this.#durable]) objects.set(to, objects.get(from)).delete(from);
  }

  #write(operations, isDurable) {
    this.#checkIntact();
    if (this.outage === "full" && operations.some(({ bytes }) => bytes?.length > 0)) this.#fail("no space left");
    const write = {};
    for (const { kind, name, bytes } of operations) {
      this.#countOperation();
      const result = kind === "append" ? appended(this.objects.get(name), bytes) : bytes?.slice();
      setObject(this.objects, name, result);
      this.#pending.push({ kind, name, length: bytes?.length, write, result });
    }
    if (!isDurable || this.#hasRows) return;
    this.#countOperation();
    // As in files(), a durable append leaves out the objects that were put without being durable.
    const isPartial = operations.length > 0 && operations.every(({ kind }) => kind === "append");
    const waiting = new Set(
      isPartial ? this.#pending.filter(({ kind }) => kind === "put").map(({ name }) => name) : [],
    );
    for (const { name } of operations) waiting.delete(name);
    this.#flush(waiting);
  }

  /** Makes all objects durable, except for those that are `waiting`. */
  #flush(waiting) {
    for (const { name, result } of this.#pending) if (!waiting.has(name)) setObject(this.#durable, name, result);
    this.#pending = this.#pending.filter(({ name }) => waiting.has(name));
  }

  /** The total length of the values in the open store. */
  get valueBytes() {
    return this.#values.size?.() ?? this.#bytesOf(ROW_PREFIX);
  }

  /** The space that values take, with everything that packs add. */
  get valueSpace() {
    return this.#bytesOf(this.#hasRows ? ROW_PREFIX : "value/");
  }

  #bytesOf(prefix) {
    return [...this.objects].reduce((sum, [name, bytes]) => sum + (name.startsWith(prefix) ? bytes.length : 0), 0);
  }

  #open() {
    const store = {
      description: "simulated disk",
      limits: LIMITS,
      synchronous: true,
      atomic: this.#hasRows,
      appends: true,
      logs: true,
      eventual: false,
      get: (name) => this.objects.get(name)?.slice(),
      read: (name, offset, target) => {
        const bytes = this.objects.get(name)?.subarray(offset, offset + target.length);
        if (bytes) target.set(bytes);
        return bytes?.length;
      },
      list: (prefix) =>
        [...this.objects.keys()].filter((name) => name.startsWith(prefix) && !name.startsWith(ROW_PREFIX)).sort(),
      write: (operations, isDurable) => {
        check({ ...store, limits: { ...LIMITS, object: Infinity } }, operations);
        this.#write(operations, isDurable);
      },
      sync: () => this.#write([], true),
      close() {},
      ...(this.#hasRows ? { hold() {} } : { rename: (from, to) => this.#rename(from, to) }),
    };
    const values = this.#hasRows ? valueRows(this, (rows) => this.#write(rows, false)) : new PackedValues(store);
    this.#values = values;
    const reliable = ["last", "size", "sync", "clear"].map((name) => [name, values[name]?.bind(values)]);
    const unreliable = ["put", "get", "delete", "list"].map((name) => [
      name,
      (...args) => {
        if (this.failurePercent > 0 && this.#random.percent(this.failurePercent)) this.#fail(`${name} has failed`);
        return values[name](...args);
      },
    ]);
    return Object.assign(store, { values: Object.fromEntries([...reliable, ...unreliable]) });
  }
}

function setObject(objects, name, bytes) {
  if (bytes) objects.set(name, bytes);
  else objects.delete(name);
}
