// Generates every sorted-set and geo command, for a few sets of hundreds of members. Almost all are valid.
import { range } from "../memory/support/values.mjs";
import { argvOf, CollectionCommands, elementOf, KEY_COMMANDS, USUAL_LENGTH } from "./collection-commands.mjs";

/** Leaderboards, whose scores are scattered and often equal. */
const BOARDS = ["z1", "z2"];

/** A sliding window, or a queue of delayed jobs: the score of a new member is its index. */
const WINDOW = "z3";

/** All their scores are 0, without which lexicographic ranges are unspecified. */
const DICTIONARIES = ["zl1", "zl2"];

const PLACES = ["g1"];

/** The destinations of geo searches and of SORT. */
const FOUND_PLACES = "g2";
const SORTED_LIST = "l1";

export const SORTED_SETS = [...BOARDS, WINDOW, ...DICTIONARIES, ...PLACES];

/** Members that differ only in their last byte or their length. The longest share more than a leaf. */
const SPECIAL_MEMBERS = [
  "",
  "\x00",
  "\xff",
  "\xff\xff",
  "m",
  "7",
  "07",
  "-0",
  ...range(4, (at) => `<member:4:${300 + at}>`),
];

/** A sum of the two infinities is refused. The last two scores are adjacent doubles. */
const SPECIAL_SCORES = ["inf", "-inf", "0", "1.7e308", "-1.7e308", "5e-324", "-5e-324", "1", "1.0000000000000002"];

/** So many members of a board have each tied score that they fill several leaves. */
const TIED_SCORES = [-3, 0, 7, 7, 50.5];
const MAX_SCORE = 100;

/** Places crowd around these, which include the date line and the northern limit. */
const CENTERS = [
  [13.4, 52.5],
  [13.4, 52.5],
  [179.5, 0],
  [0, 84],
];

const ENDS = ["MIN", "MAX"];

/** Each returns the arguments that follow the command's name. `other` is a key of the same kind. */
const COMMON_COMMANDS = {
  ZADD: (make, key) => [key, make.conditions(), make.rarely("CH"), make.pairs(key, make.size())],
  ZREM: (make, key) => [key, make.members(key, make.size())],
  ZCARD: (_, key) => [key],
  ZSCORE: (make, key) => [key, make.member(key)],
  ZMSCORE: (make, key) => [key, make.members(key, make.count(60))],
  ZRANK: (make, key) => [key, make.member(key), make.maybe("WITHSCORE")],
  ZREVRANK: (make, key) => [key, make.member(key), make.maybe("WITHSCORE")],
  ZRANGE: (make, key) => [key, make.anyRange(key), make.withScores(key)],
  ZREVRANGE: (make, key) => [key, make.ranks(), make.maybe("WITHSCORES")],
  ZRANGESTORE: (make, key, other) => [make.inheriting(key, other), key, make.anyRange(key)],
  ZREMRANGEBYRANK: (make, key) => [key, make.ranks(make.size())],
  ZPOPMIN: (make, key) => [key, make.maybe(make.size())],
  ZPOPMAX: (make, key) => [key, make.maybe(make.size())],
  ZMPOP: (make, key) => [2, "none", key, make.pick(ENDS), make.maybe("COUNT", make.size())],
  BZMPOP: (make, key) => [0, COMMON_COMMANDS.ZMPOP(make, key)],
  BZPOPMIN: (_, key) => ["none", key, 0],
  BZPOPMAX: (_, key) => [key, "none", 0],
  ZDIFFSTORE: (make, key, other) => [make.inheriting(key, other), make.inputs(key)],
};

const SCORE_COMMANDS = {
  ...COMMON_COMMANDS,
  ZADD: (make, key) =>
    make.random.percent(20)
      ? [key, make.conditions(), "INCR", make.increment(), make.member(key)]
      : COMMON_COMMANDS.ZADD(make, key),
  ZINCRBY: (make, key) => [key, make.increment(), make.member(key)],
  ZCOUNT: (make, key) => [key, make.scores(key)],
  ZRANGEBYSCORE: (make, key) => [key, make.scores(key), make.maybe("WITHSCORES"), make.limit()],
  ZREVRANGEBYSCORE: (make, key) => [key, make.scores(key).reverse(), make.maybe("WITHSCORES"), make.limit()],
  ZREMRANGEBYSCORE: (make, key) => [key, make.scores(key, make.size())],
  ZUNION: (make, key) => [make.weightedInputs(key), make.maybe("WITHSCORES")],
  ZINTER: (make, key) => [make.weightedInputs(key), make.maybe("WITHSCORES")],
  ZDIFF: (make, key) => [make.inputs(key), make.maybe("WITHSCORES")],
  ZINTERCARD: (make, key) => [make.inputs(key), make.maybe("LIMIT", make.count() - 1)],
  ZUNIONSTORE: (make, key) => [make.inheriting(key, make.pick(BOARDS)), make.weightedInputs(key)],
  ZINTERSTORE: (make, key) => [make.inheriting(key, make.pick(BOARDS)), make.weightedInputs(key)],
  SORT_RO: (make, key) => [key, make.pick([["ALPHA"], ["BY", "nosort"]]), make.maybe("DESC"), make.limit()],
};

const SORT = (make, key) => [SCORE_COMMANDS.SORT_RO(make, key), "STORE", SORTED_LIST];

const LEX_COMMANDS = {
  ...COMMON_COMMANDS,
  ZLEXCOUNT: (make, key) => [key, make.names(key)],
  ZRANGEBYLEX: (make, key) => [key, make.names(key), make.limit()],
  ZREVRANGEBYLEX: (make, key) => [key, make.names(key).reverse(), make.limit()],
  ZREMRANGEBYLEX: (make, key) => [key, make.names(key, make.size())],
};

const GEO_COMMANDS = {
  GEOADD: (make, key) => [key, make.rarely(make.pick(["NX", "XX"])), make.rarely("CH"), make.pairs(key, make.size())],
  ZREM: COMMON_COMMANDS.ZREM,
  GEOPOS: (make, key) => [key, make.members(key, make.count(20))],
  GEOHASH: (make, key) => [key, make.members(key, make.count(20))],
  GEODIST: (make, key) => [key, make.members(key, 2), make.maybe("KM")],
  GEOSEARCH: (make, key) => [key, make.area(key), make.selection(), make.details()],
  GEOSEARCHSTORE: (make, key) => [make.placesTarget(), key, make.area(key), make.selection()],
  GEORADIUS: (make, key) => [key, make.place(), make.length(), "KM", make.selection(), make.detailsOrStore()],
  GEORADIUS_RO: (make, key) => [key, make.place(), make.length(), "KM", make.selection(), make.details()],
  GEORADIUSBYMEMBER: (make, key) => [
    key,
    make.member(key),
    make.length(),
    "KM",
    make.selection(),
    make.detailsOrStore(),
  ],
  GEORADIUSBYMEMBER_RO: (make, key) => [key, make.member(key), make.length(), "KM", make.selection(), make.details()],
};

/** Edits are buffered, and their merging depends on their number. */
const FREQUENT = ["ZADD", "ZADD", "ZADD", "ZINCRBY", "ZINCRBY", "ZREM", "ZRANGE", "GEOADD", "COPY"];

export class SortedCommands extends CollectionCommands {
  #scoreCommands;
  #hasNegativeZero;

  /**
   * @param {import("./random.mjs").Random} random
   * @param {object} options
   * @param {boolean} options.storesSorts whether to use SORT with STORE
   * @param {boolean} options.hasNegativeZero only without listpacks, because loading a set as one turns -0 into 0
   */
  constructor(random, { storesSorts, hasNegativeZero }) {
    super(random, SORTED_SETS);
    this.#scoreCommands = { ...SCORE_COMMANDS, ...(storesSorts && { SORT }) };
    this.#hasNegativeZero = hasNegativeZero;
  }

  /** How many members a write changes: usually a few, but sometimes most of the set. */
  size() {
    return this.random.percent(10) ? 1 + this.random.below(USUAL_LENGTH) : this.count(30);
  }

  member(key) {
    return this.random.percent(8) ? this.pick(SPECIAL_MEMBERS) : elementOf(this.recent(key));
  }

  members(key, count) {
    return range(count, () => this.member(key));
  }

  #boardScore() {
    const { random } = this;
    if (random.percent(15)) return this.#hasNegativeZero && random.percent(30) ? "-0" : this.pick(SPECIAL_SCORES);
    return random.percent(40) ? this.pick(TIED_SCORES) : (random.fraction() * 2 - 1) * MAX_SCORE;
  }

  /** The score for the member with this index, or its coordinates. */
  #score(key, index) {
    if (PLACES.includes(key)) return this.place();
    if (DICTIONARIES.includes(key)) return 0;
    return key === WINDOW ? index : this.#boardScore();
  }

  increment() {
    return this.pick([1, -1, 0, this.#boardScore()]);
  }

  #newPair(key) {
    const index = this.next(key);
    return [this.#score(key, index), elementOf(index)];
  }

  /** Scores and members, which may be new, present or repeated. */
  pairs(key, count) {
    const newPercent = this.pick([0, 50, 100]);
    const oldPair = () => [this.#score(key, this.recent(key)), this.member(key)];
    return range(count, () => (this.random.percent(newPercent) ? this.#newPair(key) : oldPair()));
  }

  conditions() {
    return this.maybe(this.pick(["NX", "XX", "GT", "LT", ["XX", "GT"], ["XX", "LT"]]));
  }

  /** A range of `count` ranks, from either end. */
  ranks(count = this.count()) {
    const start = this.pick([0, -count, this.position()]);
    return [start, start + count - 1];
  }

  /** The bounds of about `count` members. A tied score has more. */
  scores(key, count = this.count()) {
    const open = (score) => this.pick([score, `(${score}`]);
    if (this.random.percent(10)) return [open(this.pick(["-inf", "-0"])), open(this.pick(["0", "+inf"]))];
    const min = key === WINDOW ? this.recent(key) : this.#boardScore();
    const width = key === WINDOW ? count : (count * 2 * MAX_SCORE) / USUAL_LENGTH;
    return [open(min), open(Number(min) + width || min)];
  }

  /** The same for names. Placeholders cannot be part of a bound, so these are prefixes of members, or short ones. */
  names(key, count = this.count()) {
    const first = this.recent(key);
    const nameOf = (index) => `m${String(index).padStart(7, "0")}`;
    const bound = (index, end) => {
      const name = this.pick([nameOf(index), nameOf(index), nameOf(index), String(index), ""]);
      return this.random.percent(10) ? end : this.pick(["[", "("]) + name;
    };
    return [bound(first, "-"), bound(first + count, "+")];
  }

  /** The arguments of ZRANGE. */
  anyRange(key) {
    const reverse = this.maybe("REV");
    if (this.random.percent(40)) return [this.pick([[0, -1], this.ranks(), this.ranks()]), reverse];
    const [bounds, by] = DICTIONARIES.includes(key) ? [this.names(key), "BYLEX"] : [this.scores(key), "BYSCORE"];
    return [reverse.length > 0 ? bounds.reverse() : bounds, by, reverse, this.limit()];
  }

  withScores(key) {
    return DICTIONARIES.includes(key) ? [] : this.maybe("WITHSCORES");
  }

  /** The keys have members in common. One may be repeated, or missing. */
  inputs(key) {
    const others = range(this.random.below(3), () => this.pick([...SORTED_SETS, "none"]));
    return [1 + others.length, key, ...others];
  }

  weightedInputs(key) {
    const [count, ...keys] = this.inputs(key);
    const weights = this.#hasNegativeZero ? [1, 2, 0.5, 0, -1] : [1, 2];
    const aggregate = this.maybe("AGGREGATE", this.pick(["SUM", "MIN", "MAX", "COUNT"]));
    return [
      count,
      this.random.shuffled(keys),
      this.maybe(
        "WEIGHTS",
        keys.map(() => this.pick(weights)),
      ),
      aggregate,
    ];
  }

  /** Some places are equal. */
  place() {
    const spread = this.pick([0, 0.01, 1, 1]);
    return this.pick(CENTERS).map((degrees) => (degrees + spread * (this.random.fraction() - 0.5)).toFixed(5));
  }

  /** In kilometers. */
  length() {
    return this.count(20_000);
  }

  area(key) {
    if (this.random.percent(15)) return ["BYPOLYGON", 3, 13, 52, 14, 52, 13.5, this.pick([52.5, 53])];
    const center = this.pick([
      ["FROMMEMBER", this.member(key)],
      ["FROMLONLAT", this.place()],
    ]);
    return [
      center,
      this.random.percent(50) ? ["BYRADIUS", this.length()] : ["BYBOX", this.length(), this.length()],
      "KM",
    ];
  }

  selection() {
    return [this.maybe(this.pick(["ASC", "DESC"])), this.maybe("COUNT", this.count(), this.rarely("ANY"))];
  }

  details() {
    return ["WITHCOORD", "WITHDIST", "WITHHASH"].map((option) => this.rarely(option));
  }

  /** Distances are no places, so they only go to a key that is not searched. */
  detailsOrStore() {
    return this.pick([this.details(), ["STORE", this.placesTarget()], ["STOREDIST", FOUND_PLACES]]);
  }

  placesTarget() {
    return this.pick([...PLACES, FOUND_PLACES, FOUND_PLACES]);
  }

  #commandsAndPeers(key) {
    if (PLACES.includes(key)) return [GEO_COMMANDS, PLACES];
    return DICTIONARIES.includes(key) ? [LEX_COMMANDS, DICTIONARIES] : [this.#scoreCommands, BOARDS];
  }

  command(key) {
    const [usual, peers] = this.#commandsAndPeers(key);
    const commands = this.random.percent(8) ? KEY_COMMANDS : usual;
    const name = this.pick([...Object.keys(commands), ...FREQUENT.filter((other) => other in commands)]);
    return argvOf(name, commands[name](this, key, this.pick(peers)));
  }

  #step(commands) {
    return { kind: "request", form: this.pick(["plain", "plain", "multi", "eval"]), commands };
  }

  /** A `request` step that adds many members to a key, at once or in small commands. */
  growth(key = this.anyKey(), count = 20 + this.random.below(USUAL_LENGTH / 2)) {
    const batch = this.pick([3, 10, 30, count]);
    const add = () =>
      argvOf(
        PLACES.includes(key) ? "GEOADD" : "ZADD",
        key,
        range(batch, () => this.#newPair(key)),
      );
    return this.#step(range(Math.ceil(count / batch), add));
  }

  /** Adds at one end of the window, and removes at the other. */
  #slide() {
    const length = this.pick([USUAL_LENGTH / 4, USUAL_LENGTH]);
    const remove = () =>
      this.pick([
        ["ZREMRANGEBYSCORE", WINDOW, "-inf", this.added.get(WINDOW) - length],
        ["ZREMRANGEBYRANK", WINDOW, 0, -length],
        ["ZPOPMIN", WINDOW],
      ]);
    const turn = () => [argvOf("ZADD", WINDOW, this.#newPair(WINDOW)), argvOf(remove())];
    return this.#step(range(this.count(60), turn).flat());
  }

  /** Shrinks a set bit by bit to so few members that it returns to memory. It may then grow again. */
  #drain(key) {
    const [kept, batch] = [this.count(3), this.pick([10, 40])];
    const removal = argvOf(
      "ZREMRANGEBYRANK",
      key,
      this.pick([
        [kept, kept + batch],
        [-kept - batch, -kept - 1],
      ]),
    );
    const step = this.#step(Array(Math.ceil((2 * USUAL_LENGTH) / batch)).fill(removal));
    if (this.random.percent(70)) step.commands.push(...this.growth(key, USUAL_LENGTH / 2).commands);
    return step;
  }

  /** It can also return a `sample` step of scans.mjs. */
  request(usualKey) {
    const key = usualKey ?? this.anyKey();
    const kinds = {
      usual: () => super.request(key),
      slide: () => this.#slide(),
      drain: () => this.#drain(key),
      sample: () => ({ kind: "sample", key, count: this.pick([1, -1]) * this.count(2 * USUAL_LENGTH) }),
    };
    return kinds[this.random.weighted({ usual: 90, slide: 5, drain: 2, sample: 3 })]();
  }
}
