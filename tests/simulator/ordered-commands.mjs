// Generates commands for a few lists and streams of hundreds of elements. Almost all are valid, and reach into the middle.
import { range } from "../memory/support/values.mjs";
import { argvOf, CollectionCommands, elementOf, KEY_COMMANDS, USUAL_LENGTH } from "./collection-commands.mjs";

export const LISTS = ["l1", "l2", "l3"];
export const STREAMS = ["x1", "x2", "x3"];

const GROUPS = ["G1", "G1", "G2"];

/**
 * CLAIM returns the deliveries of one millisecond in their order, but in the order of their IDs once the stream has been
 * reloaded. This group only ever claims all its entries, which keeps both orders the same.
 */
const CLAIMING_GROUP = "G3";

const CONSUMERS = ["C1", "C2", "C3"];
const ENDS = ["LEFT", "RIGHT"];

/** IDs lie in the future, so that `*` only increments the sequence number. */
const FIRST_MS = 4_000_000_000_000;
const IDS_PER_MS = 3;

/** These recur all over a list. */
const COMMON_ELEMENTS = ["a", "b", "7", "", "<member:0:40>"];

const idOf = (index) => `${FIRST_MS + Math.floor(index / IDS_PER_MS)}-${index % IDS_PER_MS}`;

/** Each returns the arguments that follow the command's name. */
const LIST_COMMANDS = {
  LPUSH: (make, key) => [key, make.newElements(key, make.count(12))],
  RPUSH: (make, key) => [key, make.newElements(key, make.count(12))],
  LPUSHX: (make, key) => [key, make.newElements(key, make.count(3))],
  RPUSHX: (make, key) => [key, make.newElements(key, make.count(3))],
  LPOP: (make, key) => [key, make.maybe(make.count(80))],
  RPOP: (make, key) => [key, make.maybe(make.count(80))],
  LMPOP: (make, key) => [2, "none", key, make.pick(ENDS), make.maybe("COUNT", make.count(80))],
  BLMPOP: (make, key) => [0, LIST_COMMANDS.LMPOP(make, key)],
  BLPOP: (_, key) => ["none", key, 0],
  BRPOP: (_, key) => [key, "none", 0],
  LMOVE: (make, key) => [key, make.pick(LISTS), make.pick(ENDS), make.pick(ENDS)],
  BLMOVE: (make, key) => [LIST_COMMANDS.LMOVE(make, key), 0],
  RPOPLPUSH: (make, key) => [key, make.pick(LISTS)],
  BRPOPLPUSH: (make, key) => [key, make.pick(LISTS), 0],
  LLEN: (_, key) => [key],
  LINDEX: (make, key) => [key, make.position()],
  LRANGE: (make, key) => [key, make.pick([0, make.position()]), make.pick([-1, make.position()])],
  LSET: (make, key) => [key, make.position(), make.newElements(key, 1)],
  LINSERT: (make, key) => [key, make.pick(["BEFORE", "AFTER"]), make.element(key), make.newElements(key, 1)],
  LREM: (make, key) => [key, make.pick([0, make.count(40), -make.count(40)]), make.element(key)],
  LTRIM: (make, key) => [key, make.pick([0, make.count(100)]), make.pick([-make.count(100), USUAL_LENGTH])],
  LPOS: (make, key) => [
    [key, make.element(key), make.maybe("RANK", make.pick([1, -1]) * make.count(10))],
    [make.maybe("COUNT", make.count(20) - 1), make.maybe("MAXLEN", make.count())],
  ],
  SORT_RO: (make, key) => [key, make.pick([["ALPHA"], ["ALPHA", "DESC"], ["BY", "nosort", "DESC"]]), make.limit()],
};

const SORT = (make, key) => [key, make.pick([[], ["ALPHA"], ["BY", "nosort"]]), "STORE", make.pick(LISTS)];

const STREAM_COMMANDS = {
  XADD: (make, key) => [key, make.maybe(make.trimming(key)), make.newEntry(key)],
  XTRIM: (make, key) => [key, make.trimming(key)],
  XLEN: (_, key) => [key],
  XRANGE: (make, key) => [key, make.bound(key, "-"), make.bound(key, "+"), make.maybe("COUNT", make.count())],
  XREVRANGE: (make, key) => [key, make.bound(key, "+"), make.bound(key, "-"), make.maybe("COUNT", make.count())],
  XREAD: (make, key) => [make.maybe("COUNT", make.count()), "STREAMS", key, make.pick([make.id(key), "0", "+"])],
  XDEL: (make, key) => [key, make.ids(key)],
  XDELEX: (make, key) => [key, make.references(), make.countedIds(key)],
  XSETID: (make, key) => [
    [key, make.pick([make.id(key), make.newId(key)])],
    [make.maybe("ENTRIESADDED", make.count(5000)), make.maybe("MAXDELETEDID", make.id(key))],
  ],
  XGROUP: (make, key) =>
    make.pick([
      ["CREATE", key, make.pick([...GROUPS, CLAIMING_GROUP]), make.pick(["0", "$", make.id(key)])],
      ["SETID", key, make.pick(GROUPS), make.pick(["0", "$", make.id(key)]), make.maybe("ENTRIESREAD", make.count())],
      ["SETID", key, make.pick(GROUPS), make.id(key)],
      [make.pick(["CREATECONSUMER", "DELCONSUMER"]), key, make.member()],
      ["DESTROY", key, make.pick(["G2", CLAIMING_GROUP])],
    ]),
  XREADGROUP(make, key) {
    const keys = make.pick([[key], [key], [key, key], [key, make.pick(STREAMS)]]);
    const claim = make.rarely("CLAIM", make.idle());
    if (claim.length > 0 && !make.claimsInAnyOrder)
      return ["GROUP", CLAIMING_GROUP, make.pick(CONSUMERS), "CLAIM", 0, "STREAMS", keys, keys.map(() => ">")];
    const options = [make.maybe("COUNT", make.count(100)), claim, make.rarely("NOACK")];
    const ids = keys.map((name) => make.pick([">", ">", ">", "0", make.id(name)]));
    return ["GROUP", make.member(), options, "STREAMS", keys, ids];
  },
  XACK: (make, key) => [key, make.pick(GROUPS), make.ids(key)],
  XACKDEL: (make, key) => [key, make.pick(GROUPS), make.references(), make.countedIds(key)],
  XPENDING: (make, key) => [key, make.pick(GROUPS), make.maybe(make.bound(key, "-"), "+", make.count())],
  XCLAIM: (make, key) => [key, make.member(), make.idle(), make.ids(key), make.rarely("FORCE"), make.rarely("JUSTID")],
  XAUTOCLAIM: (make, key) => [
    [key, make.member(), make.idle(), make.bound(key, "-")],
    [make.maybe("COUNT", make.count(100)), make.rarely("JUSTID")],
  ],
  XINFO: (make, key) =>
    make.pick([
      ["STREAM", key],
      ["STREAM", key, "FULL", make.maybe("COUNT", make.count() - 1)],
      ["GROUPS", key],
      ["CONSUMERS", key, make.pick(GROUPS)],
    ]),
};

/** These keep a stream's root in memory, so only the last stream gets them. */
const PINNING_COMMANDS = {
  XNACK: (make, key) => [
    [key, make.pick(GROUPS), make.pick(["SILENT", "FAIL", "FATAL"])],
    [make.countedIds(key), make.rarely("FORCE")],
  ],
  XADD: (make, key) => [
    key,
    make.pick([
      ["IDMP", "producer", make.count(8)],
      ["IDMPAUTO", "producer"],
    ]),
    [make.maybe(make.trimming(key)), "*", "f", make.count(8)],
  ],
  XIDMPRECORD: (make, key) => [key, "producer", make.count(8), make.id(key)],
  XCFGSET: (make, key) => [key, "IDMP-MAXSIZE", make.count(10)],
};

/** Scattered removals leave tombstones, whose merging depends on their number. */
const FREQUENT = ["LREM", "LINSERT", "LSET", "XDEL", "XDEL", "XREADGROUP", "XREADGROUP", "XADD", "COPY"];

export class OrderedCommands extends CollectionCommands {
  #approximatePercent;
  #listCommands;

  /**
   * @param {import("./random.mjs").Random} random
   * @param {object} options
   * @param {number} options.approximatePercent the share of trimming with `~`
   * @param {boolean} options.storesSorts whether to use SORT with STORE
   * @param {boolean} [options.claimsInAnyOrder] only for streams that are never reloaded
   */
  constructor(random, { approximatePercent, storesSorts, claimsInAnyOrder = false }) {
    super(random, [...LISTS, ...STREAMS]);
    this.#listCommands = { ...LIST_COMMANDS, ...(storesSorts && { SORT }) };
    this.claimsInAnyOrder = claimsInAnyOrder;
    this.#approximatePercent = approximatePercent;
  }

  element(key) {
    return this.pick([this.pick(COMMON_ELEMENTS), elementOf(this.recent(key))]);
  }

  /** Some are a run of equal elements, whose removal empties whole leaves. */
  newElements(key, count) {
    if (this.random.percent(10)) return Array(count).fill(this.pick(COMMON_ELEMENTS));
    return range(count, () => (this.random.percent(30) ? this.pick(COMMON_ELEMENTS) : elementOf(this.next(key))));
  }

  id(key) {
    return idOf(this.recent(key));
  }

  newId(key) {
    return idOf(this.next(key));
  }

  /** Scattered IDs, which may repeat, or consecutive ones. */
  ids(key) {
    const count = this.count(60);
    if (this.random.percent(60)) return range(count, () => this.id(key));
    const first = this.recent(key);
    return range(count, (at) => idOf(first + at));
  }

  countedIds(key) {
    const ids = this.ids(key);
    return ["IDS", ids.length, ids];
  }

  bound(key, end) {
    return this.pick([end, this.id(key), `(${this.id(key)}`]);
  }

  /** Most entries have the fields of their node's first entry, which are then stored only once. */
  newEntry(key) {
    const index = this.next(key);
    return [idOf(index), "f", elementOf(index), this.rarely("g", this.pick(COMMON_ELEMENTS))];
  }

  references() {
    return this.maybe(this.pick(["KEEPREF", "DELREF", "ACKED"]));
  }

  trimming(key) {
    const length = this.random.percent(5) ? this.count() - 1 : USUAL_LENGTH / 4 + this.random.below(USUAL_LENGTH);
    const oldest = idOf(Math.max(0, this.added.get(key) - length));
    const [strategy, threshold] = this.pick([
      ["MAXLEN", length],
      ["MINID", oldest],
    ]);
    if (!this.random.percent(this.#approximatePercent)) return [this.references(), strategy, threshold];
    return [this.references(), strategy, "~", threshold, this.maybe("LIMIT", this.count(100) - 1)];
  }

  member() {
    return [this.pick(GROUPS), this.pick(CONSUMERS)];
  }

  idle() {
    return this.pick([0, 0, 1000]);
  }

  command(key) {
    const isList = LISTS.includes(key);
    const usual = isList ? this.#listCommands : STREAM_COMMANDS;
    const rare = key === STREAMS.at(-1) ? this.pick([KEY_COMMANDS, PINNING_COMMANDS]) : KEY_COMMANDS;
    const commands = this.random.percent(12) ? rare : usual;
    const name = this.pick([...Object.keys(commands), ...FREQUENT.filter((other) => other in commands)]);
    return argvOf(name, commands[name](this, key, this.pick(isList ? LISTS : STREAMS)));
  }

  /** A `request` step that adds many elements to a key. */
  growth(key = this.anyKey(), count = 20 + this.random.below(USUAL_LENGTH / 2)) {
    const create = (group) => ["XGROUP", "CREATE", key, group, "0"];
    const groups = ["G1", ...this.rarely("G2"), ...this.rarely(CLAIMING_GROUP)];
    const commands = LISTS.includes(key)
      ? range(4, () => [this.pick(["LPUSH", "RPUSH"]), key, ...this.newElements(key, Math.ceil(count / 4))])
      : [...range(count, () => ["XADD", key, ...this.newEntry(key).flat()]), ...groups.map(create)];
    return { kind: "request", form: this.pick(["plain", "plain", "multi"]), commands };
  }
}
