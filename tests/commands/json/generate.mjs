// Generates JSON commands from a seed. Documents and paths share a few names, so that most paths match something.
import { isUnsafeInRedisJson } from "./differences.mjs";
import { Chance } from "../../js/oracle/generate.mjs";

export const KEYS = ["j1", "j2", "j3"];

const COMMANDS_PER_ROUND = 25;

const NAMES = ["a", "b", "c", "d", "a", "b", "1", "20", "long-member_name"];
const QUOTED_NAMES = ["", "a b", "é", 'q"', "it's", "n".repeat(300)];
const STRINGS = ["", "a", "abc", "Abc", "b a", "12", "seven77", "eight888", "é€😀", 'x"\\/\n\t\u0001', "ab\nba"];
// RedisJSON rounds numbers with many digits or large exponents incorrectly, so none are used.
const NUMBERS = [
  "0",
  "1",
  "2",
  "3",
  "-1",
  "7",
  "100",
  "1.0",
  "2.5",
  "-0.25",
  "0.1",
  "1e2",
  "1e15",
  "1e16",
  "1e-5",
  "-0",
];
const LARGE_NUMBERS = ["9223372036854775807", "-9223372036854775808", "18446744073709551615", "4294967296", "1e-7"];
const INVALID_JSON = ["", "{", "[1,", "[1,]", "{a:1}", '{"a"}', "tru", "'a'", '"\\x"', '"a', "-", "1e999", '"\\ud800"'];
const INVALID_PATHS = ["$[", "$..", "$.a[1:2:0]", "$[?(@.a==)]", "$['a',0]", "$.a b", "a[", "$[?(@.a]", ""];
// In RedisJSON, a pattern with a backslash never matches.
const PATTERNS = [
  "a",
  "^a",
  "c$",
  "^$",
  "(?i)^ABC$",
  "a.c",
  "a|2",
  "^(a|b)+",
  "[0-9]{2,3}$",
  "^[^a-c]",
  "b?a",
  "^.{3}$",
  "€.",
  "(?m)^ba",
  "(?s)b.b",
  "b.b",
  "(a*)*c",
  "(?:7{2}|8{3})$",
  "(?i)É",
];

class JsonGenerator {
  constructor(seed) {
    this.random = new Chance(seed);
  }

  #several(max, make) {
    return Array.from({ length: this.random.below(max + 1) }, make);
  }

  #name() {
    return this.random.pick(this.random.percent(6) ? QUOTED_NAMES : NAMES);
  }

  #number() {
    return this.random.pick(this.random.percent(6) ? LARGE_NUMBERS : NUMBERS);
  }

  #string() {
    return JSON.stringify(this.random.pick(STRINGS));
  }

  #index() {
    return String(this.random.below(9) - 4);
  }

  #object(depth) {
    // Objects with more than 64 members have an index.
    const many = this.random.percent(2) ? Array.from({ length: 60 + this.random.below(10) }, (_, at) => `m${at}`) : [];
    const members = this.#several(7, () => `${JSON.stringify(this.#name())}:${this.value(depth - 1)}`);
    return `{${[...many.map((name) => `"${name}":${this.value(0)}`), ...members].join(",")}}`;
  }

  value(depth = this.random.below(3)) {
    const { random } = this;
    if (depth > 0 && random.percent(35)) return this.#object(depth);
    if (depth > 0 && random.percent(55)) return `[${this.#several(5, () => this.value(depth - 1)).join(", ")}]`;
    return random.pick([this.#number(), this.#number(), this.#string(), random.pick(["true", "false", "null"])]);
  }

  document() {
    return this.random.percent(80) ? this.#object(3) : this.value(3);
  }

  #argument(make = () => this.value()) {
    return this.random.percent(2) ? this.random.pick(INVALID_JSON) : make();
  }

  #quote(text) {
    // RedisJSON does not unescape names, so none need escapes.
    const quote = this.random.pick(['"', "'"].filter((candidate) => !text.includes(candidate)));
    return quote + text + quote;
  }

  #term(nesting) {
    const { random } = this;
    // In a nested filter, RedisJSON takes `$` for the value that the outer filter tests.
    return (
      random.pick(["@", "@", "@", nesting === 0 ? "$" : "@"]) + (random.percent(50) ? this.#step(nesting + 1) : "")
    );
  }

  #test(nesting) {
    const { random } = this;
    const left = this.#term(nesting);
    if (random.percent(15)) return left;
    if (random.percent(15) && nesting < 2) return `(${this.#filter(nesting + 1)})`;
    if (random.percent(20)) return `${left} =~ ${this.#quote(random.pick(PATTERNS))}`;
    const literal = random.pick(["1", "2", "-1", "2.5", "1.0", "true", "false", "null", '"abc"', "'a'", '""']);
    const operator = random.pick(["==", "!=", "<", "<=", ">", ">=", " == "]);
    return left + operator + (random.percent(20) ? this.#term(nesting) : literal);
  }

  #filter(nesting) {
    let filter = this.#test(nesting);
    while (this.random.percent(25)) filter += this.random.pick([" && ", "||"]) + this.#test(nesting);
    return filter;
  }

  #step(nesting = 0) {
    const { random } = this;
    const bound = () => (random.percent(30) ? "" : this.#index());
    const kind = random.below(100);
    if (kind < 36) return `.${random.pick(NAMES)}`;
    if (kind < 43) return `[${this.#quote(this.#name())}]`;
    if (kind < 51) return `[${this.#index()}]`;
    if (kind < 67) return random.pick([".*", "[*]"]);
    if (kind < 78) return `..${random.pick([...NAMES, "*", "*", "[0]", "['a']"])}`;
    if (kind < 82) return `[${this.#quote(this.#name())},${this.#quote(this.#name())}]`;
    if (kind < 85) return `[${this.#index()}, ${this.#index()}]`;
    if (kind < 89 || nesting > 1) return `[${bound()}:${bound()}${random.pick(["", ":", ":2"])}]`;
    return `${random.pick(["", "", "", ".."])}[?(${this.#filter(nesting)})]`;
  }

  path() {
    const { random } = this;
    if (random.percent(1)) return random.pick(INVALID_PATHS);
    const steps = Array.from({ length: random.pick([0, 1, 1, 1, 1, 1, 2, 2, 2, 3]) }, () => this.#step()).join("");
    if (random.percent(70)) return `$${steps}`;
    return steps === "" ? "." : random.percent(50) ? steps : steps.replace(/^\.(?!\.)/, "");
  }

  #key() {
    return this.random.percent(3) ? this.random.pick(["missing", "string"]) : this.random.pick(KEYS);
  }

  /** Commands that replace all data. */
  setup() {
    return [["FLUSHALL"], ["SET", "string", "x"], ...KEYS.map((key) => ["JSON.SET", key, "$", this.document()])];
  }

  command() {
    const { random } = this;
    const [key, path] = [this.#key(), this.path()];
    const optional = (...args) => (random.percent(85) ? args : []);
    const values = () => [this.#argument(), ...this.#several(2, () => this.value())];
    const index = () => (random.percent(1) ? "x" : this.#index());
    const number = () => this.#argument(() => (random.percent(3) ? this.#string() : this.#number()));
    const style = () => (random.percent(20) ? ["INDENT", "\t", "newline", "\n", "SPACE", " "] : []);
    const set = () => ["JSON.SET", key, path, this.#argument(), ...random.pick([[], [], [], ["NX"], ["xx"]])];
    const triple = () => [this.#key(), this.path(), this.#argument()];
    const inspection = () => random.pick(["TYPE", "STRLEN", "ARRLEN", "OBJLEN", "OBJKEYS", "RESP"]);
    return random.pick([
      set,
      set,
      () => ["JSON.SET", key, random.pick(["$", "."]), this.document()],
      () => ["JSON.GET", key, ...style(), ...optional(path)],
      () => ["JSON.GET", key, path],
      () => ["JSON.GET", key, ...style(), path, this.path()],
      () => ["JSON.MGET", key, this.#key(), path],
      () => ["JSON.MSET", ...triple(), ...this.#several(1, triple).flat()],
      () => ["JSON.MERGE", key, path, this.#argument(() => (random.percent(70) ? this.#object(2) : this.value()))],
      () => [random.pick(["JSON.DEL", "JSON.FORGET"]), key, ...(random.percent(98) ? [path] : [])],
      () => ["JSON.CLEAR", key, ...(random.percent(98) ? [path] : [])],
      () => [`JSON.${inspection()}`, key, ...optional(path)],
      () => [`JSON.${inspection()}`, key, ...optional(path)],
      () => ["JSON.TOGGLE", key, path],
      () => [random.pick(["JSON.NUMINCRBY", "JSON.NUMMULTBY"]), key, path, number()],
      () => ["JSON.NUMPOWBY", key, path, random.pick(["0", "1", "2", "3", "2.0", "0.5", "-1"])],
      () => [
        "JSON.STRAPPEND",
        key,
        ...optional(path),
        this.#argument(() => (random.percent(3) ? "1" : this.#string())),
      ],
      () => ["JSON.ARRAPPEND", key, path, ...values()],
      () => ["JSON.ARRINSERT", key, path, index(), ...values()],
      () => ["JSON.ARRINDEX", key, path, this.#argument(() => this.value(0)), ...this.#several(2, index)],
      () => ["JSON.ARRPOP", key, ...optional(path, ...optional(this.#index()))],
      () => ["JSON.ARRTRIM", key, path, index(), index()],
    ])();
  }
}

/** The reply of a command, or undefined for an error reply. */
function attempt(db, command) {
  try {
    return db.call(...command);
  } catch (error) {
    if (error.name !== "ReplyError") throw error;
  }
}

/**
 * Commands that replace all data, and commands to run after them. They are tried on the database `scratch`, in order to
 * avoid those that RedisJSON cannot run safely.
 */
export function generateRound(scratch, seed) {
  const generator = new JsonGenerator(seed);
  const round = { reset: generator.setup(), commands: [], avoided: 0 };
  for (const command of round.reset) scratch.call(...command);
  while (round.commands.length < COMMANDS_PER_ROUND) {
    const command = generator.command();
    const matchesOf = ([key, path]) => JSON.parse(attempt(scratch, ["JSON.GET", key, jsonPath(path)]) ?? "[]");
    if (isUnsafeInRedisJson(command[0], pathsOf(command), matchesOf)) {
      round.avoided++;
    } else {
      attempt(scratch, command);
      round.commands.push(command);
    }
  }
  return round;
}

/** The keys and paths of a command. */
export function pathsOf([name, key, ...rest]) {
  if (name === "JSON.MGET") return [[key, rest.at(-1)]];
  if (name === "JSON.MSET")
    return [key, ...rest].flatMap((word, at, all) => (at % 3 === 0 ? [[word, all[at + 1]]] : []));
  if (name === "JSON.GET") return rest.slice(rest[0] === "INDENT" ? 6 : 0).map((path) => [key, path]);
  return [[key, (name === "JSON.STRAPPEND" && rest.length === 1 ? undefined : rest[0]) ?? "."]];
}

/** The JSONPath that is equivalent to a path of either dialect. */
export const jsonPath = (path) =>
  /^\$($|[.[])/.test(path) ? path : path === "." ? "$" : path[0] === "." ? `$${path}` : `$.${path}`;
