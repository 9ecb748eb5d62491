// The oracle's generator, with arguments that reach into large keys and with TTLs that run out.
import { declarations, Generator, KEYS } from "../js/oracle/generate.mjs";
import { fieldSize } from "./data.mjs";

export const KEYS_BY_GROUP = { ...KEYS, "sorted-set": [...KEYS["sorted-set"], "zl1"], json: ["j1", "j2"] };

/** These talk to other servers or test the implementation, and have tests of their own. */
const NOT_DATA = /^(?:migrate|wait|waitaof|pfselftest|pfdebug|.*\|help)$/;
const WHOLE_DATABASE = /^(?:flushdb|flushall|swapdb|select|dbsize)$/;

/** Every command that reads or writes keys, ordered by group. */
export const DATA_COMMANDS = declarations
  .filter(({ name, group }) => group in KEYS_BY_GROUP || group === "generic" || WHOLE_DATABASE.test(name))
  .filter(({ name, reply }) => !NOT_DATA.test(name) && reply !== "container")
  .sort((a, b) => (a.group < b.group ? -1 : Number(a.group > b.group)));

const byName = new Map(declarations.map((command) => [command.name, command]));

export const declarationOf = ([first, second = ""]) =>
  byName.get(`${first}|${second.slice(0, 20)}`.toLowerCase()) ?? byName.get(first.toLowerCase());

export const tokensOf = ({ token, arguments: inner = [] }) => [token ?? [], inner.flatMap(tokensOf)].flat();

export const changesTtl = ({ name, flags, syntax }) =>
  flags.includes("write") && /seconds|persist|rename|copy|move/i.test(`${name} ${syntax}`);

/** TTLs and clock jumps share these durations, so that deadlines pass in every order. */
export const DURATIONS_MS = [5, 50, 1000, 3000, 20_000, 600_000, 86_400_000];

const JSON_PATHS = [
  "$",
  ".",
  "$.a",
  ".a",
  "$.b",
  "$.a[0]",
  "$.a[-1]",
  "$.a[*]",
  "$.a.*",
  "$.a[1:3]",
  "$.a.m1",
  "$.new",
];
JSON_PATHS.push("$..b", "$..d", "$..none", "$.a[*].b", "$.a[2].c", "$.a[0].d[0]", "$.a[?(@.b==3)]", "$.a[?(@.b>1)].c");
const JSON_VALUES = ["1", "2", "-2.5", '"text"', "null", "true", "[]", "[1,2]", '{"b":3}', '{"a":null}', "{"];

export class CommandGenerator extends Generator {
  /** The latest `fill` step of each key. */
  fills = new Map();
  /** Names of keys that `populate` steps have created. */
  otherKeys = [];

  /** `maxBytes` is the size of the largest argument. Without `rereads`, XREADGROUP asks only for new entries. */
  constructor(known, adapt, { random, maxBytes, rereads }) {
    super(known, adapt);
    Object.assign(this, { chance: random, maxBytes, rereads });
  }

  /** Generates one particular command. */
  named(name) {
    const [commands, fillers] = [this.commands, this.byName];
    [this.commands, this.byName] = [[fillers.get(name)], new Map()];
    const { argv } = this.command();
    [this.commands, this.byName] = [commands, fillers];
    return argv;
  }

  key() {
    const { chance, context } = this;
    const isGeneric = context.group === "generic";
    if (this.otherKeys.length > 0 && (isGeneric || context.group === "string") && chance.percent(10))
      return chance.pick(this.otherKeys);
    const own = KEYS_BY_GROUP[context.group];
    const filled = [...this.fills.keys()].filter((key) => isGeneric || (own.includes(key) && !key.startsWith("zl")));
    const hasOwnRule = /lex$|^xread/.test(context.command.name);
    if (filled.length > 0 && !hasOwnRule && chance.percent(65)) return chance.pick(filled);
    return context.group === "json" && chance.percent(90) ? chance.pick(own) : super.key();
  }

  scalar(argument) {
    return this.#special(argument) ?? super.scalar(argument);
  }

  #special({ name, type }) {
    const { chance, context } = this;
    const command = context.command.name;
    if (context.group === "json" && type === "string") return this.#json(name);
    if (/serialized/.test(name)) return `<dump:${this.key()}>`;
    if (command === "xreadgroup" && name === "id" && !this.rereads) return ">";
    if (context.group !== "stream" && /seconds|^ttl$/.test(name) && chance.percent(85)) {
      const isMs = /milli|ttl/.test(name);
      const duration = Math.ceil(chance.pick(DURATIONS_MS) / (isMs ? 1 : 1000));
      return type === "unix-time" ? `<in-${isMs ? "ms" : "seconds"}:${duration}>` : String(duration);
    }
    if (/^(?:value|element|member)$/.test(name) && type === "string" && chance.percent(name === "member" ? 4 : 25))
      return `<bytes:${chance.below(100)}:${this.#largeSize()}>`;
    if (/^set(?:range|bit)$/.test(command) && name === "offset" && chance.percent(30))
      return String(this.#largeSize() * (command === "setbit" ? 8 : 1));
    const fill = this.fills.get(context.named.findLast((key) => this.fills.has(key)));
    return fill && chance.percent(60) ? this.#within(fill, name, type) : undefined;
  }

  /** Some values are too large for the memory limit. */
  #largeSize() {
    return this.chance.logUniform(this.chance.percent(20) ? this.maxBytes >> 5 : 1, this.maxBytes);
  }

  #json(name) {
    const { chance } = this;
    if (name === "path") return chance.pick(JSON_PATHS);
    if (name !== "value") return chance.pick([" ", "\n"]);
    if (/num/.test(this.context.command.name) || chance.percent(85)) return chance.pick(JSON_VALUES);
    return `<json-${chance.pick(["array", "records"])}:${Math.ceil(this.#largeSize() / 1000)}:${chance.pick([0, 200])}>`;
  }

  /** An argument that refers to the elements of a filled key: near its start, near its end, or anywhere. */
  #within({ group, count, size, first }, name, type) {
    const { chance, context } = this;
    const command = context.command.name;
    const distance = chance.logUniform(1, count) - 1;
    const index = first + chance.pick([distance, distance, count - 1 - distance]);
    if (name === "field") return `<member:${index}:${fieldSize(size)}>`;
    if (/^(?:member\d?|element|pivot)$/.test(name)) return `<member:${index}:${size}>`;
    if (/^(?:count|limit|num-matches)$/.test(name) && type === "integer") return String(distance + 1);
    if (context.group === "stream") {
      if (command === "xadd" && name === "id") return `${first + count + chance.below(50)}-*`;
      if (name === "threshold") return String(index);
      return /^(?:id|start|end)$/.test(name) ? `${index + 1}-1` : undefined;
    }
    if (!/^(?:start|stop|end|min|max|index|offset)$/.test(name) || command.startsWith("bitfield")) return undefined;
    if (/lex/.test(command)) return `[m${String(index).padStart(7, "0")}`;
    const position = group === "string" || group === "bitmap" ? distance * (size || 1) : distance;
    return String(name === "offset" || chance.percent(70) ? position : -1 - position);
  }
}
