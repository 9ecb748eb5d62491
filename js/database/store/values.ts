// Connects the engine to a store's values for `maxstorage`. The engine writes and reads a value in pieces of any size, and
// the store holds it in parts of a fixed size. src/keyspace/stored has the design.
import type { Door } from "../../engine/door.js";
import {
  VALUE_OPERATION_DELETE,
  VALUE_OPERATION_FINISH,
  VALUE_OPERATION_HAS_SPACE,
  VALUE_OPERATION_LACKS_SPACE,
  VALUE_OPERATION_LAST,
  VALUE_OPERATION_LIST,
  VALUE_OPERATION_OBJECT_BYTES,
  VALUE_OPERATION_READ,
  VALUE_OPERATION_SIZE,
} from "../../generated/numbers.js";
import type { Store, ValueStore } from "../../storage/adapter.js";
import { messageOf } from "./errors.js";

/** The size of every part but a value's last. It is part of the storage format. */
const PART = 1 << 20;

/** A write buffer of up to this size is kept for the next value. */
const SMALL_BUFFER = 64 << 10;

const EMPTY = new Uint8Array();

class ValueParts {
  readonly #store: ValueStore;
  /** The value that is being written, and the beginning of its next part. */
  #writing = { id: 0, part: 0, length: 0 };
  #buffer = EMPTY;
  /** A part that has been read only partly. */
  #reading: { id: number; part: number; bytes: Uint8Array } | undefined;

  constructor(store: ValueStore) {
    this.#store = store;
  }

  write(id: number, bytes: Uint8Array, isLast: boolean): void {
    if (this.#writing.id !== id) this.#writing = { id, part: 0, length: 0 };
    const writing = this.#writing;
    for (let at = 0; at < bytes.length;) {
      if (writing.length === PART) {
        this.#store.put(id, writing.part++, this.#buffer);
        writing.length = 0;
      }
      const piece = bytes.subarray(at, at + PART - writing.length);
      if (writing.length + piece.length > this.#buffer.length) {
        const grown = new Uint8Array(writing.length + piece.length > SMALL_BUFFER ? PART : SMALL_BUFFER);
        grown.set(this.#buffer.subarray(0, writing.length));
        this.#buffer = grown;
      }
      this.#buffer.set(piece, writing.length);
      writing.length += piece.length;
      at += piece.length;
    }
    if (!isLast) return;
    const last = this.#buffer.subarray(0, writing.length);
    if (this.#buffer.length > SMALL_BUFFER) this.#buffer = EMPTY;
    this.#store.put(id, writing.part, last);
  }

  /** Returns the number of bytes that it has copied. */
  read(id: number, offset: number, target: Uint8Array): number {
    let done = 0;
    while (done < target.length) {
      const [part, start] = [Math.floor((offset + done) / PART), (offset + done) % PART];
      const known = this.#reading?.id === id && this.#reading.part === part ? this.#reading.bytes : undefined;
      const bytes = known ?? this.#store.get(id, part) ?? EMPTY;
      const piece = bytes.subarray(start, start + target.length - done);
      target.set(piece, done);
      done += piece.length;
      this.#reading = start + piece.length < bytes.length ? { id, part, bytes: known ?? bytes.slice() } : undefined;
      if (piece.length === 0) break;
    }
    return done;
  }
}

/** Gives the engine a store's values, if both support them. */
export function provideValues(door: Door, { values: store, reclaimer }: Store): void {
  if (!store) return;
  const parts = new ValueParts(store);
  const perform = (operation: number, id: number, offset: number, buffer: Uint8Array): number | void => {
    switch (operation) {
      case VALUE_OPERATION_READ:
        return parts.read(id, offset, buffer);
      case VALUE_OPERATION_DELETE:
        return store.delete(id);
      case VALUE_OPERATION_LIST: {
        const ids = store.list(id, buffer.length / Float64Array.BYTES_PER_ELEMENT);
        new Float64Array(buffer.buffer, buffer.byteOffset, ids.length).set(ids);
        return ids.length;
      }
      case VALUE_OPERATION_LAST:
        return store.last();
      case VALUE_OPERATION_SIZE:
        return store.size?.() ?? -1;
      case VALUE_OPERATION_LACKS_SPACE:
        return reclaimer?.lacking ? 1 : 0;
      case VALUE_OPERATION_HAS_SPACE:
        return reclaimer?.hasSpace(offset) === false ? 0 : 1;
      case VALUE_OPERATION_OBJECT_BYTES:
        return reclaimer?.objectBytes();
      default:
        return parts.write(id, buffer, operation === VALUE_OPERATION_FINISH);
    }
  };
  const call = (operation: number, id: number, offset: number, buffer: Uint8Array): number | string => {
    try {
      return perform(operation, id, offset, buffer) ?? 0;
    } catch (error) {
      return messageOf(error);
    }
  };
  door.rarely((engine) => engine.set_value_store(call));
  if (reclaimer?.loadLimit()) door.rarely((engine) => engine.watch_space());
}

/** Ends a recovery. Throws if the store's values and `maxstorage` do not go together. */
export function openValues(door: Door): void {
  door.rarely((engine) => engine.open_stored_values());
}
