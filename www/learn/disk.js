// A simulated disk. Written data survives a crash of the process, but only flushed data survives a power failure.
import { memory } from "../../dist/storage/memory.js";

/** A shallow copy is enough, because an append never changes existing bytes. */
const copied = (objects) => new Map(objects);

export class Disk {
  #written = new Map();
  #flushed = new Map();
  /** The number of flushes so far. */
  flushes = 0;

  /** The storage that a process opens. */
  get storage() {
    const { description, open } = memory(this.#written);
    return {
      description,
      open: (options) => {
        const store = open(options);
        const flush = () => {
          this.flushes++;
          this.#flushed = copied(this.#written);
        };
        return {
          description: "the disk",
          limits: store.limits,
          synchronous: true,
          atomic: true,
          appends: true,
          logs: true,
          eventual: false,
          get: (name) => store.get(name),
          list: (prefix) => store.list(prefix),
          write: (operations, durable) => {
            store.write(operations, durable);
            if (durable) flush();
          },
          sync: () => {
            store.sync();
            flush();
          },
          close: () => store.close(),
        };
      },
    };
  }

  /** Simulates a power failure, which loses the writes since the last flush. */
  unplug() {
    this.#written = copied(this.#flushed);
  }

  /**
   * Releases the lock of a process that has ended. The operating system flushes its buffers while the process restarts.
   */
  release() {
    this.flushes++;
    this.#flushed = copied(this.#written);
    this.#written = copied(this.#written);
  }

  /** The number of bytes that were written, and that were flushed. */
  get sizes() {
    const sum = (map) => [...map.values()].reduce((all, bytes) => all + bytes.length, 0);
    return { written: sum(this.#written), flushed: sum(this.#flushed) };
  }
}
