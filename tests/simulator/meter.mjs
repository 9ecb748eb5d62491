// Counts the work of a database from the outside: at the calls that it makes to its store.

/**
 * @typedef {object} Work
 * @property {number} bytesRead
 * @property {number} bytesStored
 * @property {number} valuesStored the number of stored values, pages and directories
 * @property {number} deletions of values and objects
 */

/** @type {Work} */
export const NO_WORK = { bytesRead: 0, bytesStored: 0, valuesStored: 0, deletions: 0 };

/** A view of `target` that reports each successful call of some methods, with its arguments and its result. */
function observed(target, observers, properties = {}) {
  return new Proxy(target, {
    get(_, name) {
      const value = properties[name] ?? target[name];
      if (typeof value !== "function") return value;
      return (...args) => {
        const result = value.apply(target, args);
        observers[name]?.(args, result);
        return result;
      };
    },
  });
}

export class Meter {
  /** How often the values have been listed, with which each sweep begins. */
  listings = 0;
  #total = { ...NO_WORK };

  /** Returns a storage that counts the work of this one, whose store must be synchronous. */
  watch(storage) {
    const watchStore = (store) => this.#watchStore(store);
    const open = (options) => {
      const opened = storage.open(options);
      return opened instanceof Promise ? opened.then(watchStore) : watchStore(opened);
    };
    return { ...storage, open };
  }

  #watchStore(store) {
    const total = this.#total;
    const observers = {
      get: (_, bytes) => (total.bytesRead += bytes?.length ?? 0),
      read: (_, length) => (total.bytesRead += length ?? 0),
      write([operations]) {
        for (const { bytes } of operations) {
          if (bytes) total.bytesStored += bytes.length;
          else total.deletions++;
        }
      },
    };
    return observed(store, observers, { values: store.values && this.#watchValues(store.values) });
  }

  #watchValues(values) {
    const total = this.#total;
    return observed(values, {
      get: (_, bytes) => (total.bytesRead += bytes?.length ?? 0),
      put([, part, bytes]) {
        total.bytesStored += bytes.length;
        total.valuesStored += Number(part === 0);
      },
      delete: () => total.deletions++,
      list: () => this.listings++,
    });
  }

  /**
   * Returns a function that reports the work from now on.
   * @returns {() => Work}
   */
  start() {
    const before = { ...this.#total };
    return () => Object.fromEntries(Object.keys(before).map((name) => [name, this.#total[name] - before[name]]));
  }
}
