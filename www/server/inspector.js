// @ts-check
// The dashboard's own connection. It raises error replies, and counts its commands so that the charts can exclude them.
import { textOf } from "../learn/replies.js";

/** @typedef {Parameters<typeof textOf>[0]} Reply */
/** @typedef {(string | Uint8Array)[]} Words */
/** @typedef {{ commands: number, hits: number, misses: number, routed: number }} Counters The `routed` commands may have run on any shard. */

/** The server answered with an error. */
export class CommandError extends Error {
  /** @param {string} command @param {string} reply */
  constructor(command, reply) {
    super(`${reply.startsWith("NOPERM") ? `Permission denied for ${command}` : `${command} failed`}: ${reply}`);
    this.reply = reply;
  }
}

/** Returns an error reply's exception as a value, and rethrows any other. @param {unknown} error */
export function asValue(error) {
  if (error instanceof CommandError) return error;
  throw error;
}

/** @param {Reply} reply */
export const bytesOf = (reply) => ("text" in reply ? reply.text : new Uint8Array());

export class Inspector {
  database = 0;
  /** Whether reads leave the LRU and LFU data of keys unchanged. */
  isNoTouch = false;
  /** Whether this is a cluster of Durable Objects, where CLIENT NO-TOUCH would reach only one shard. */
  isCluster = false;
  #link;
  /** Resolves when `database` is the one that the connection has selected. @type {Promise<unknown>} */
  #selection = Promise.resolve();
  /** @type {Counters} */
  #own = { commands: 0, hits: 0, misses: 0, routed: 0 };

  /** @param {{ call(words: Words): Promise<Reply> }} link */
  constructor(link) {
    this.#link = link;
  }

  /** @param {{ call(words: Words): Promise<Reply> }} link */
  static async open(link, isCluster = false) {
    const inspector = new Inspector(link);
    inspector.isCluster = isCluster;
    if (isCluster) return inspector;
    inspector.isNoTouch = !((await inspector.call("CLIENT", "NO-TOUCH", "ON").catch(asValue)) instanceof CommandError);
    return inspector;
  }

  /** Replies arrive in order, so `own` covers exactly the commands up to this one. @param {Words} words @param {boolean} isLookup */
  async #send(words, isLookup) {
    const reply = await this.#link.call(words);
    const error = reply.type === "error" ? textOf(reply) : "";
    // Commands that are rejected before they run are not in the server's statistics.
    if (!/^(?:NOPERM|NOAUTH|MOVED|ASK|CLUSTERDOWN|LOADING|BUSY|MASTERDOWN|ERR unknown)\b/.test(error)) {
      this.#own.commands++;
      if (this.isCluster && (isLookup || words[0] === "SCAN" || words[0] === "MEMORY")) this.#own.routed++;
      const isMiss =
        reply.type === "null" ||
        (words[0] === "TYPE" && textOf(reply) === "none") ||
        (words[0] === "PTTL" && textOf(reply) === "-2");
      if (isLookup) this.#own[isMiss ? "misses" : "hits"]++;
    }
    if (error) throw new CommandError(String(words[0]), error);
    return { reply, own: { ...this.#own } };
  }

  /** @param {Words} words */
  async call(...words) {
    return (await this.#send(words, false)).reply;
  }

  /** Runs a command that the server counts as a keyspace hit or miss. @param {Words} words */
  async lookup(...words) {
    return (await this.#send(words, true)).reply;
  }

  /** @param {number} database */
  select(database) {
    const selected = this.#selection.then(async () => {
      if (database !== this.database) await this.call("SELECT", String(database));
      this.database = database;
    });
    this.#selection = selected.catch(() => {});
    return selected;
  }

  /**
   * Runs commands in any database. They are sent together, so other queries are not affected.
   * @template T
   * @param {number} database
   * @param {() => Promise<T>} send Must send all its commands before it returns.
   */
  inDatabase(database, send) {
    return this.#selection.then(async () => {
      const visit = (/** @type {number} */ target) => database !== this.database && this.call("SELECT", String(target));
      const [, result] = await Promise.all([visit(database), send(), visit(this.database)]);
      return result;
    });
  }

  /** Returns the types of keys in any database. @param {number} database @param {Uint8Array[]} keys */
  async types(database, keys) {
    const replies = await this.inDatabase(database, () => Promise.all(keys.map((key) => this.lookup("TYPE", key))));
    return replies.map(textOf);
  }

  /** Returns the fields of INFO, and this connection's share of its counters. */
  async info(section = "everything") {
    const { reply, own } = await this.#send(["INFO", section], false);
    const lines = [...textOf(reply).matchAll(/^(\w+):(.*?)\r?$/gm)];
    return { fields: new Map(lines.map(([, name, value]) => [name, value])), own };
  }
}
