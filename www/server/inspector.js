// @ts-check
// The dashboard's own connection. It raises error replies, and counts its commands so that the charts can exclude them.
import { textOf } from "../learn/replies.js";

/** @typedef {Parameters<typeof textOf>[0]} Reply */
/** @typedef {(string | Uint8Array)[]} Words */
/** @typedef {{ commands: number, hits: number, misses: number }} Counters */

/** The server answered with an error. */
export class CommandError extends Error {
  /** @param {string} command @param {string} reply */
  constructor(command, reply) {
    super(`${reply.startsWith("NOPERM") ? `Permission denied for ${command}` : `${command} failed`}: ${reply}`);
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
  #own = { commands: 0, hits: 0, misses: 0 };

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
   * Returns the types of keys in any database. Its commands are sent together, so other queries are not affected.
   * @param {number} database
   * @param {Uint8Array[]} keys
   */
  types(database, keys) {
    return this.#selection.then(async () => {
      const visit = (/** @type {number} */ target) => database !== this.database && this.call("SELECT", String(target));
      const [, replies] = await Promise.all([
        visit(database),
        Promise.all(keys.map((key) => this.lookup("TYPE", key))),
        visit(this.database),
      ]);
      return replies.map(textOf);
    });
  }

  /** Returns the fields of INFO, and this connection's share of its counters. */
  async info() {
    const { reply, own } = await this.#send(["INFO", "everything"], false);
    const lines = [...textOf(reply).matchAll(/^(\w+):(.*?)\r?$/gm)];
    return { fields: new Map(lines.map(([, name, value]) => [name, value])), own };
  }
}
