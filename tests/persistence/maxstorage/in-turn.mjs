// Writes to many collections in turn, on the storage of a Durable Object, and counts its rows and bytes.
import { openSync } from "../../../dist/platform/node.js";
import { SqliteDisk } from "../../simulator/sqlite-disk.mjs";
import { MB, range, text } from "./place.mjs";

/** Each adds the elements with these indexes to a key. */
const APPENDS = {
  list: (db, key, indexes, element) => db.call("RPUSH", key, ...indexes.map(element)),
  stream(db, key, indexes, element) {
    const transaction = db.multi();
    for (const index of indexes) transaction.call("XADD", key, `${index + 1}-1`, "text", element(index));
    transaction.exec();
  },
  zset: (db, key, indexes, element) => db.call("ZADD", key, ...indexes.flatMap((index) => [index, element(index)])),
};

const READS = {
  list: (db, key) => db.call("LRANGE", key, 0, -1),
  stream: (db, key) => db.call("XRANGE", key, "-", "+").map(([, [, value]]) => value),
  zset: (db, key) => db.call("ZRANGE", key, 0, -1),
};

const BATCH = 200;

/** The clock advances by this much for each request. */
const REQUEST_MS = 5;

export class Histories {
  now = 1_800_000_000_000;

  constructor(t, { type, count, elementBytes = 200, memoryLimit = 6 * MB }) {
    Object.assign(this, { type, memoryLimit, disk: new SqliteDisk(t), lengths: range(count).map(() => 0) });
    this.element = (index) => text(index, elementBytes);
    this.turn = 0;
    this.open();
    t.after(() => this.db.instance.close());
  }

  open() {
    this.db = openSync({
      memoryLimit: this.memoryLimit,
      loadOnDemand: true,
      config: { appendfsync: "always", maxstorage: "500mb" },
      storage: this.disk.storage,
      now: () => this.now,
      prepared: (instance) => (instance.onSchedule = () => {}),
    });
  }

  /** Runs the background work of this many milliseconds. */
  pass(milliseconds) {
    const { instance } = this.db;
    const end = this.now + milliseconds;
    instance.persistence.pump();
    for (let at; (at = instance.door.nextTick()) >= 0 && at <= end;) {
      this.now = Math.max(this.now, at);
      instance.work(() => instance.tick());
      instance.persistence.pump();
    }
    this.now = end;
    this.disk.commit();
  }

  #append(at, count) {
    const indexes = range(count).map((offset) => this.lengths[at] + offset);
    APPENDS[this.type](this.db, `history:${at}`, indexes, this.element);
    this.lengths[at] += count;
    this.pass(REQUEST_MS);
  }

  /** Grows each collection to `length` elements. */
  fill(length) {
    for (const at of this.lengths.keys())
      while (this.lengths[at] < length) this.#append(at, Math.min(BATCH, length - this.lengths[at]));
  }

  /** Deletes the values that are no longer in use. */
  sweep() {
    this.pass(2_000);
    this.db.call("BGREWRITEAOF");
    this.pass(5_000);
  }

  /** Adds one element to each collection in turn. Returns the mean cost of a write, including the deletions that it causes. */
  writeInTurn(writes) {
    const { rowsWritten, bytesRead } = this.disk;
    for (let done = 0; done < writes; done++) this.#append(this.turn++ % this.lengths.length, 1);
    this.sweep();
    return {
      rows: (this.disk.rowsWritten - rowsWritten) / writes,
      bytesRead: (this.disk.bytesRead - bytesRead) / writes,
    };
  }

  /** Whether a collection has exactly the elements that were added to it. */
  isIntact(at) {
    return READS[this.type](this.db, `history:${at}`).join() === range(this.lengths[at]).map(this.element).join();
  }
}
