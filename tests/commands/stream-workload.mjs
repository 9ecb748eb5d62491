// @ts-check
// Generates stream commands with the options of Redis 8.2 to 8.8, including some invalid ones.

export const KEYS = ["s", "t", "u"];

const STRAY = ["", "x", "0", "-1", "*", "IDS", "FORCE", "ACKED", "IDMP", "IDMPAUTO", "CLAIM", "9223372036854775807"];

export class StreamGenerator {
  /** @type {Map<string, string[]>} The latest IDs of each stream. */
  #ids = new Map();
  #state;

  /**
   * @param {number} seed
   * @param {boolean} readsHistory Whether consumers read their pending entries again, which Redis does not replicate.
   */
  constructor(seed, readsHistory) {
    this.#state = seed * 7919 + 1;
    this.readsHistory = readsHistory;
  }

  /** @param {number} limit */
  below(limit) {
    this.#state = (Math.imul(this.#state, 1664525) + 1013904223) >>> 0;
    return Math.floor((this.#state / 2 ** 32) * limit);
  }

  /**
   * @template T
   * @param {T[]} choices
   */
  pick(...choices) {
    return choices[this.below(choices.length)];
  }

  /** The commands that start a round. */
  prelude() {
    this.#ids.clear();
    const groups = KEYS.flatMap((key) => ["g", "h"].map((group) => ["XGROUP", "CREATE", key, group, "0", "MKSTREAM"]));
    return [["FLUSHALL"], ["CONFIG", "SET", "stream-node-max-entries", this.pick("3", "7", "100")], ...groups];
  }

  /**
   * Learns the ID that XADD returned.
   * @param {string[]} command
   * @param {unknown} reply
   */
  observe([name, key], reply) {
    if (name !== "XADD" || !/^\d+-\d+$/.test(String(reply))) return;
    this.#ids.set(key, [...(this.#ids.get(key) ?? []).slice(-24), String(reply)]);
  }

  /** @returns {string[]} */
  next() {
    const command = this.#command().flat(2).map(String);
    if (this.below(12) === 0 && /^X(?:ADD|TRIM|NACK|CFGSET|IDMPRECORD)$/.test(command[0])) {
      const at = 2 + this.below(command.length - 1);
      command.splice(at, this.below(2), ...(this.below(3) ? [this.pick(...STRAY)] : []));
    }
    return command;
  }

  /** @returns {any[]} */
  #command() {
    const [key, group, consumer] = [this.pick(...KEYS), this.pick("g", "g", "h"), this.pick("a", "b", "c")];
    const maybe = (/** @type {any[]} */ ...words) => (this.below(2) ? words : []);
    const id = () => this.pick("1-1", ...(this.#ids.get(key) ?? []));
    const ids = Array.from({ length: 1 + this.below(4) }, id);
    const policy = this.pick([], ["KEEPREF"], ["DELREF"], ["ACKED"], ["ACKED"]);
    const [producer, name] = [this.pick("p", "q"), this.below(12)];
    const idle = this.pick(0, 5, 20, 100, 100_000);
    const [strategy, threshold] = this.pick(["MAXLEN", this.below(30)], ["MINID", id()]);
    const trim = this.pick(
      [strategy, threshold],
      [strategy, "=", threshold],
      [strategy, "~", threshold, ...maybe("LIMIT", this.below(12))],
    );
    const once = this.pick([], ["IDMP", producer, name], ["IDMPAUTO", producer]);
    const fields = this.pick(["f", name], ["f", name, "g", 1], ["g", 1, "f", name], ["f", "v".repeat(name * 25)]);
    const count = maybe("COUNT", 1 + this.below(5));
    const from = this.readsHistory && this.below(8) === 0 ? 0 : ">";
    const read = ["XREADGROUP", "GROUP", group, consumer, count];
    const release = [this.pick("SILENT", "FAIL", "FATAL"), "IDS", ids.length, ids];
    const common = [
      ["XADD", key, once, "*", fields],
      ["XADD", key, once, "*", fields],
      ["XADD", key, maybe("NOMKSTREAM"), policy, once, trim, "*", fields],
      [...read, "STREAMS", key, from],
      [...read, "CLAIM", idle, this.pick([], [], ["NOACK"]), "STREAMS", key, from],
      [...read, "CLAIM", idle, "STREAMS", KEYS, ">", ">", ">"],
      ["XNACK", key, group, release, this.pick([], [], ["RETRYCOUNT", this.below(4)]), this.pick([], [], ["FORCE"])],
      ["XACK", key, group, ids],
      ["XACK", key, "h", this.#ids.get(key) ?? ids],
      ["XPENDING", key, group, maybe("IDLE", idle), "-", "+", 30],
    ];
    const rare = [
      ["XTRIM", key, trim, policy],
      ["XTRIM", key, policy, trim],
      ["XCLAIM", key, group, consumer, idle, ids, maybe("JUSTID"), maybe("FORCE"), maybe("IDLE", this.below(50))],
      ["XAUTOCLAIM", key, group, consumer, idle, 0, count, maybe("JUSTID")],
      ["XIDMPRECORD", key, producer, name, id()],
      ["XCFGSET", key, maybe("IDMP-DURATION", this.pick(100, 5000)), maybe("IDMP-MAXSIZE", this.pick(3, 100))],
      ["XDEL", key, id()],
      ["XDELEX", key, policy, "IDS", ids.length, ids],
      ["XACKDEL", key, group, policy, "IDS", ids.length, ids],
      ["XGROUP", "DELCONSUMER", key, group, consumer],
      ["XGROUP", "SETID", key, group, id()],
      ["XPENDING", key, group],
      ["XRANGE", key, "-", "+"],
      ["XINFO", "STREAM", key, "FULL"],
      ["COPY", key, this.pick(...KEYS), "REPLACE"],
    ];
    return this.pick(...(this.below(4) ? common : rare));
  }
}
