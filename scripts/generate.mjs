// `npm run generate`: renews every generated file. tests/catalog.rs writes js/generated/commands.json, the command table as the engine
// declares it; from that follow commands.ts, the typed client's map of commands, and marks.ts, how commands behave elsewhere. The list of
// differences in docs/differences.md comes from the oracle's.
//
// How a grammar becomes parameters:
// - what must be given is a parameter, in the order of the wire; a choice between words a union of literals;
// - `numkeys key...` is one parameter, an array; what repeats at the end is a rest parameter, elsewhere an array;
// - repeated groups, `(score member)...`, take objects with these names, `(field value)...` also a plain record;
//   without options behind them they may be written flat;
// - a value that may be left out is an optional parameter; words that may be left out, with or without a value, are
//   gathered in one object behind the parameters.
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { differencesPage } from "../tests/js/oracle/listed.mjs";
import { commandsPage } from "./commands-page.mjs";
import { readManifest } from "./manifest.mjs";
import { methodExample } from "./method-examples.mjs";
import { Advice, program, root, run, say } from "./shell.mjs";
import { nativeRust, wasmRust } from "./toolchain.mjs";

const GEO_UNIT = 'unit: Word<"M" | "KM" | "FT" | "MI">';
const GEO_SHAPE = "frommember- fromlonlat* byradius* bybox* bypolygon* asc desc count- any";
/** The area of a search: a center with a circle or a box, or a polygon alone. */
const GEO_AREA = `((ExactlyOne<{ frommember: Arg; fromlonlat: readonly [longitude: Double, latitude: Double] }> & ExactlyOne<{ byradius: readonly [radius: Double, ${GEO_UNIT}]; bybox: readonly [width: Double, height: Double, ${GEO_UNIT}] }> & { bypolygon?: never }) | { bypolygon: readonly [vertices: Integer, ...coordinates: Double[]]; frommember?: never; fromlonlat?: never; byradius?: never; bybox?: never }) & OneOf<{ asc: boolean; desc: boolean }>`;

/** The options that say what trimming a stream does with pending entries. */
const REFERENCES = "OneOf<{ keepref: boolean; delref: boolean; acked: boolean }>";

/** Redis declares the conditions of EXPIRE as alternatives, but accepts XX together with GT or LT. */
const expiring = (time, optionsName) => ({
  shape: ". . nx xx gt lt",
  options: "OneOf<{ nx: boolean; xx: boolean }> & OneOf<{ nx: boolean; gt: boolean; lt: boolean }>",
  signatures: [{ params: ["key: Arg", `${time}: Integer`, `options?: ${optionsName}`] }],
});

/** Grammars that no rule fits: parameters by hand. */
const special = {
  expire: expiring("seconds", "ExpireOptions"),
  expireat: expiring("unixTimeSeconds", "ExpireatOptions"),
  pexpire: expiring("milliseconds", "PexpireOptions"),
  pexpireat: expiring("unixTimeMilliseconds", "PexpireatOptions"),
  // Redis declares the increment as an integer, but accepts any score.
  zincrby: { shape: "", signatures: [{ params: ["key: Arg", "increment: Double", "member: Arg"] }] },
  "client|kill": {
    shape: "? id- type- user- addr- laddr- skipme- maxage-",
    options: "{ id?: Integer; type?: Arg; user?: Arg; addr?: Arg; laddr?: Arg; skipme?: Word<\"YES\" | \"NO\">; maxage?: Integer }",
    signatures: [
      { params: ["address: Arg"], reply: "ok" },
      { params: ["filters: ClientKillOptions"], reply: "int" },
    ],
  },
  "client|setinfo": {
    shape: "",
    signatures: [{ params: ['attribute: Word<"LIB-NAME" | "LIB-VER">', "value: Arg"], reply: "ok" }],
  },
  bitfield: { shape: ". *", signatures: [{ params: ["key: Arg", "...operations: Many[]"] }] },
  bitfield_ro: { shape: ". *", signatures: [{ params: ["key: Arg", "...operations: Many[]"] }] },
  geosearch: {
    shape: `. ${GEO_SHAPE} withcoord withdist withhash`,
    options: `{ count?: Integer; any?: boolean; withcoord?: boolean; withdist?: boolean; withhash?: boolean } & ${GEO_AREA}`,
    signatures: [{ params: ["key: Arg", "options: GeosearchOptions"] }],
  },
  geosearchstore: {
    shape: `. . ${GEO_SHAPE} storedist`,
    options: `{ count?: Integer; any?: boolean; storedist?: boolean } & ${GEO_AREA}`,
    signatures: [{ params: ["destination: Arg", "source: Arg", "options: GeosearchstoreOptions"] }],
  },
  xadd: {
    shape: ". nomkstream keepref delref acked idmpauto- idmp* maxlen* minid* limit- . :field,value",
    options: `{ nomkstream?: boolean; limit?: Integer } & OneOf<{ maxlen: Trim<Integer>; minid: Trim<Arg> }> & ${REFERENCES} & OneOf<{ idmpauto: Arg; idmp: readonly [producer: Arg, id: Arg] }>`,
    signatures: [
      { params: ["key: Arg", "id: Arg", "data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[]", "options: XaddOptions & { nomkstream: boolean }"], reply: "bytes?" },
      { params: ["key: Arg", "id: Arg", "data: Readonly<Record<string, Arg>> | readonly { field: Arg; value: Arg }[]", "options?: XaddOptions"], reply: "bytes" },
      { params: ["key: Arg", "id: Arg", "field: Arg", "value: Arg", "...more: Arg[]"], reply: "bytes" },
    ],
  },
  xtrim: {
    shape: ". maxlen* minid* limit- keepref delref acked",
    options: `{ limit?: Integer } & ExactlyOne<{ maxlen: Trim<Integer>; minid: Trim<Arg> }> & ${REFERENCES}`,
    signatures: [{ params: ["key: Arg", "options: XtrimOptions"] }],
  },
  xpending: {
    shape: ". . idle- ? ? ? ?",
    options: "{ idle?: Integer }",
    signatures: [
      { params: ["key: Arg", "group: Arg"], reply: "[int bytes? bytes? [[bytes bytes]]?]" },
      { params: ["key: Arg", "group: Arg", "start: Arg", "end: Arg", "count: Integer", "consumerOrOptions?: Arg | XpendingOptions", "options?: XpendingOptions"], reply: "[[bytes bytes int int]]" },
    ],
  },
  "xinfo|stream": {
    shape: ". full count-",
    options: "{ full?: boolean; count?: Integer }",
    signatures: [{ params: ["key: Arg", "options?: XinfoStreamOptions"] }],
  },
  xread: {
    shape: "count- block- =STREAMS %key,id",
    options: "{ count?: Integer }",
    signatures: [{ params: ["streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[]", "options?: XreadOptions"] }],
  },
  xreadgroup: {
    shape: "=GROUP . . count- block- claim- noack =STREAMS %key,id",
    options: "{ count?: Integer; claim?: Integer; noack?: boolean }",
    signatures: [{ params: ["group: Arg", "consumer: Arg", "streams: Readonly<Record<string, Arg>> | readonly { key: Arg; id: Arg }[]", "options?: XreadgroupOptions"] }],
  },
  "json.strappend": {
    shape: "",
    signatures: [{ params: ["key: Arg", "path: Arg", "value: Arg"] }, { params: ["key: Arg", "value: Arg"] }],
  },
};

/** Whether a command waits only when its option BLOCK says so: without it the in-process client has it, too. */
const mayBlock = (command) => command.arguments.some((one) => one.optional && one.token === "BLOCK");

/** Whether a command writes keys to the server that its arguments name, and waits for its reply. */
const sendsToServer = (command) => command.flags.includes("write") && command.arguments[0]?.name === "host";

/** The replies of a command: what comes by default, and what comes with a count or an option instead. */
function repliesOf({ reply }) {
  const options = {};
  const base = [];
  for (const one of alternatives(reply)) {
    const [, option, shape] = /^(?:([a-z]+):)?\s*(.*)$/.exec(one);
    if (option) options[option] = shape;
    else base.push(shape);
  }
  const { count, ...others } = options;
  return { base: base.join(" | "), count, options: others };
}

/** The typed client's methods for the commands of commands.json. */
function methodsOf(commands) {
  return commands
    .filter(({ name, reply, marks }) => reply !== "container" && !marks.includes("no_method") && !name.endsWith("|help"))
    .map(method)
    .sort((a, b) => (a.method < b.method ? -1 : 1));
}

/** The text of commands.ts. */
function generate(methods, commands) {
  const plain = methods.flatMap((one) => (!one.waits ? [one] : one.mayBlock ? [unblocked(one)] : []));
  const waiting = methods.filter(({ waits }) => waits);
  const table = (list) => list.map(({ name, shape, isBinary }) => `${isBinary ? "!" : ""}${name} ${shape}`.trimEnd()).join("\n");
  return `// Written by scripts/generate.mjs from the command table. Never edited.
import type { Arg, Double, ExactlyOne, Int, Integer, Many, OneOf, Trim, WaitOptions, Word } from "../engine/types.js";
import type { Reply } from "../resp/codec.js";

/** The commands as methods: parameters and reply. \`B\` is what bulk strings come as. Several signatures stand in a tuple. */
export interface Commands<B = string> {
${plain.map((one) => entry(one, false)).join("\n")}
}

/** Blocking commands, which only the async client has. */
export interface Waiting<B = string> {
${waiting.map((one) => entry(one, true)).join("\n")}
}
${methods.filter(({ options }) => options).map(optionsOf).join("")}
/** A line per command: its name (behind a ! when it answers bytes), and how its arguments are laid out where that is more than one after another. */
export const COMMANDS = \`${table(plain)}\`;

/** The same for the commands that may wait. */
export const WAITING = \`${table(waiting)}\`;

/** @internal Commands that reply only after another server has, although they lack the \`blocking\` flag. */
export const TRANSFERS = ${JSON.stringify(commands.filter(sendsToServer).map(({ name }) => name).join(" "))};

/** @internal Commands with the \`takes_over\` mark. It is not in marks.ts, which in-process clients do not load. */
export const TAKES_OVER = ${JSON.stringify(commands.filter(({ marks }) => marks.includes("takes_over")).map(({ name }) => name).join(" "))};
`;
}

/** The text of marks.ts: what the declarations say of commands to the rest of the JavaScript. */
export function marked(commands) {
  const names = (mark) => commands.filter(({ marks }) => marks.includes(mark)).map(({ name }) => name).join(" ");
  const used = { session: "session", state: "state", allKeys: "all_keys" };
  // A sentinel's own commands are not in the table. It has no SLOWLOG or MONITOR, so only prompts need to know their secrets.
  const sentinel = [{ name: "sentinel|config", secret: "1 sentinel-pass 1" }, { name: "sentinel|set", secret: "1 auth-pass 1" }];
  const secrets = [...commands, ...sentinel].filter(({ secret }) => secret).map(({ name, secret }) => `  ${JSON.stringify(name)}: ${JSON.stringify(secret)},\n`);
  return `// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the marks of their declaration, which src/commands/spec.rs explains. */
export const MARKS = {
${Object.entries(used).map(([name, mark]) => `  ${name}: ${JSON.stringify(names(mark))},\n`).join("")}};

/** Which arguments are secrets, as src/commands/spec.rs explains. */
export const SECRETS: Readonly<Record<string, string>> = {
${secrets.join("")}};
`;
}

/** The text of reads.ts: what a client may keep of a server's replies. */
export function kept(commands) {
  const names = (is) => commands.filter(is).map(({ name }) => name).join(" ");
  // What tells how long something has left is another at every moment.
  const isRead = ({ name, flags, keys, range, tips }) => flags.includes("readonly") && keys.length === 1 && String(range) === "1,1,1" && !tips.includes("nondeterministic_output") && !name.endsWith("ttl");
  const readsNamedKeys = ({ flags, keys, group }) => flags.includes("readonly") && !flags.includes("blocking") && group !== "scripting" && keys.length > 0 && keys.every(({ at }) => at !== "");
  const isSweep = ({ name, flags, keys }) => flags.includes("write") && keys.length === 0 && !name.includes("|");
  return `// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands whose reply depends on their first argument's key alone. */
export const READS = ${JSON.stringify(names(isRead))};

/** Commands that read only the keys that they name, and never block. */
export const KEY_READS = ${JSON.stringify(names(readsNamedKeys))};

/** Commands that change keys which they do not name. */
export const SWEEPS = ${JSON.stringify(names(isSweep))};

/** Commands that run a script which may write. */
export const SCRIPTS = ${JSON.stringify(names(({ group, keys }) => group === "scripting" && keys.some(({ flags }) => flags.includes("RW"))))};
`;
}

/** The text of traits.ts: what the client core needs in order to time out and resend commands. */
export function traits(commands) {
  const names = (flag, mark) => commands.filter(({ flags, marks }) => flags.includes(flag) || marks.includes(mark)).map(({ name }) => name).join(" ");
  const publishing = commands.filter(({ flags, marks }) => flags.includes("pubsub") && flags.includes("fast") && !marks.includes("session"));
  const timeoutOf = ({ name, arguments: args }) => {
    const at = args.findIndex((arg) => arg.name === "timeout" || arg.token === "BLOCK");
    if (at < 0 || (!args[at].token && at !== 0 && at !== args.length - 1)) throw new Advice(`cannot locate the timeout of the blocking command ${name}.`);
    const place = args[at].token?.toLowerCase() ?? (at === 0 ? 1 : -1);
    return `  ${name}: [${JSON.stringify(place)}, ${args[at].type === "double" ? 1000 : 1}],\n`;
  };
  return `// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands with the \`readonly\` flag or the \`repeats\` mark. */
export const REPEATABLE = ${JSON.stringify(names("readonly", "repeats"))};

/** Commands with the \`write\` flag. */
export const WRITES = ${JSON.stringify(names("write"))};

/** Commands that deliver a message to subscribers. */
export const PUBLISHING = ${JSON.stringify(publishing.map(({ name }) => name).join(" "))};

/** For each blocking command: the index of its timeout or the keyword before it, and the timeout's unit in milliseconds. */
export const BLOCKING: Readonly<Record<string, readonly [place: number | string, unit: number]>> = {
${commands.filter(({ flags }) => flags.includes("blocking")).map(timeoutOf).join("")}};
`;
}

/** What Redis declares less of than its clients need: the keys of SORT, and what every node has to do for itself. */
const computed = { sort: "1,0,1 STORE>-2,0,1", sort_ro: "1,0,1" };
const everywhere = ["bgrewriteaof", "bgsave", "hotkeys|reset", "hotkeys|start", "hotkeys|stop", "save"];

/** The text of routes.ts: what a client of a cluster has to know of commands. */
export function routes(commands) {
  const groups = (of) => {
    const names = new Map();
    for (const command of commands) {
      const group = of(command);
      if (group) names.set(group, [...(names.get(group) ?? []), command.name]);
    }
    return [...names].sort(([a], [b]) => (a < b ? -1 : 1)).map(([group, names]) => `  ${JSON.stringify(group)}: ${JSON.stringify(names.join(" "))},\n`).join("");
  };
  const tip = ({ tips }, policy) => tips.find((one) => one.startsWith(`${policy}:`))?.slice(policy.length + 1);
  const places = ({ name, keys, flags }) => computed[name] ?? (keys.map(({ at }) => at).join(" ").trim() || (name === "publish" ? "1,0,1" : ""));
  const gathers = (command) => {
    if (everywhere.includes(command.name)) return "all_succeeded";
    if (command.name === "hotkeys|get") return "joined";
    const request = tip(command, "request_policy");
    return request === undefined || request === "special" ? "" : (tip(command, "response_policy") ?? (request === "multi_shard" ? "by_key" : "joined"));
  };
  return `// Written by scripts/generate.mjs from the command table. Never edited.

/** Commands by the places of their keys, as src/catalog/json.rs writes them. A channel counts as a key. */
export const PLACES: Readonly<Record<string, string>> = {
${groups(places)}};

/** Commands that several nodes run, by what becomes of the replies: Redis' response policies. Those with keys are split by them. */
export const GATHERED: Readonly<Record<string, string>> = {
${groups(gathers)}};
`;
}

function optionsOf({ optionsName, options, wire }) {
  return `\n/** Options of ${wire}. */\nexport type ${optionsName} = ${options};\n`;
}

function entry({ name, shape, method, summary, wire, cost, signatures }, isWaiting) {
  const about = [summary.replaceAll("*/", "*\\/").replace(/\.?$/, "."), cost ? `${cost.replace(/\.?$/, ".")}` : "", `\`${wire}\``].filter(Boolean).join(" ");
  const text = signatures.length === 1 ? signatures[0] : `[\n${signatures.map((one) => `    ${one},\n`).join("")}  ]`;
  return `  /**\n   * ${about}\n   * @example ${methodExample({ name, method, shape }, isWaiting)}\n   */\n  ${method}: ${text};`;
}

function method(command) {
  const words = command.name.split("|");
  const wire = words.join(" ").toUpperCase();
  const method = camel(words.join("-").replaceAll("_", "-"));
  const optionsName = `${method[0].toUpperCase()}${method.slice(1)}Options`;
  // SAVE waits for the store, which a server of Redis does without serving anybody meanwhile.
  const waits = command.name === "save" || command.flags.some((flag) => flag.toLowerCase() === "blocking");
  const given = special[command.name];
  const common = { name: command.name, method, wire, summary: command.summary, cost: command.cost, optionsName, waits, mayBlock: mayBlock(command), isBinary: command.reply.startsWith("raw") };
  if (given) {
    const signatures = given.signatures.map(({ params, reply = command.reply }) => {
      verify(command, reply);
      const full = common.mayBlock ? params.map((param) => param.replace(/^(options.*)$/, "$1 & { block?: Integer } & WaitOptions")) : params;
      return `(${full.join(", ")}) => ${type(reply)}`;
    });
    return { ...common, shape: given.shape, options: given.options, signatures };
  }
  try {
    const layout = lay(command.arguments ?? []);
    return { ...common, shape: layout.shape, options: optionsType(layout), signatures: signaturesOf(command, layout, optionsName, waits) };
  } catch (error) {
    if (error !== UNFIT) throw error;
    say(`${wire} has an irregular grammar, so its method takes the remaining arguments in wire order`);
    const leading = [];
    for (const node of command.arguments) {
      if (node.optional || node.multiple || node.token || node.type === "block" || node.type === "oneof") break;
      leading.push(`${camel(node.name)}: ${valueType(node)}`);
    }
    const shape = [...leading.map(() => "."), "*"].join(" ");
    return { ...common, shape, options: undefined, signatures: [`(${[...leading, "...args: Many[]"].join(", ")}) => ${type(command.reply)}`] };
  }
}

/** The same command without what makes it wait. */
function unblocked(method) {
  return { ...method, shape: method.shape.replace("block- ", ""), signatures: method.signatures.map((text) => text.replace(" & { block?: Integer } & WaitOptions", "")) };
}

const UNFIT = Symbol("no rule fits");

/**
 * A grammar as parameters, options and the layout on the wire.
 *
 * The layout's parts, parted by blanks: `.` a value, `?` one that may be missing, `*` the values that remain, `@` an
 * array, `#` an array behind its length, `#a,b` groups behind their number, `:a,b` groups (`;a,b` when one group may
 * stand alone), `%a,b` groups of which all firsts come before all seconds, `=WORD` a word;
 * `name` an option without value, `name-` with one, `name*` with several, `name+` once per value.
 */
function lay(nodes) {
  const parts = [];
  const params = [];
  const options = [];
  const groups = [];
  const requires = (rest) => rest.some((node) => !node.optional);
  const optional = (node) => {
    if (node.type === "oneof" && !node.token) {
      if (node.arguments.every((one) => wordOf(one))) {
        groups.push({ isRequired: false, options: node.arguments.map(option) });
      } else {
        params.push({ name: camel(node.name), type: choice(node), optional: true });
        parts.push("?");
      }
    } else if (node.type === "pure-token" || node.token) {
      options.push(option(node));
    } else if (node.multiple) {
      if (node.type === "block") throw UNFIT;
      params.push({ name: plural(node.name), type: "Many", rest: true });
      parts.push("*");
    } else if (node.type === "block") {
      // (COUNT count [ANY]): the second is as good as an option of its own.
      if (wordOf(node) && node.arguments.slice(1).some((one) => !one.optional || !wordOf(one))) throw UNFIT;
      node.arguments.forEach(optional);
    } else {
      params.push({ name: camel(node.name), type: valueType(node), optional: true });
      parts.push("?");
    }
  };
  const option = (node) => {
    const word = wordOf(node);
    if (!/^[A-Z]+$/.test(word ?? "")) throw UNFIT;
    const name = word.toLowerCase();
    let suffix = "-";
    let text;
    if (node.type === "pure-token") [suffix, text] = ["", "boolean"];
    else if (node.multiple) [suffix, text] = [node.multiple_token ? "+" : "*", node.type === "block" ? undefined : `${valueType(node)} | readonly ${array(valueType(node))}`];
    else if (node.type === "block") [suffix, text] = ["*", tuple(node)];
    else if (node.type === "oneof" && node.arguments.some((one) => one.token && one.type !== "pure-token")) {
      [suffix, text] = ["*", node.arguments.map((one) => `readonly [${word_(one.token)}, ${valueType(one)}]`).join(" | ")];
    } else text = node.type === "oneof" ? choice(node) : valueType(node);
    if (!text) throw UNFIT;
    parts.push(name + suffix);
    return { name, type: text };
  };
  const required = (node, next, rest) => {
    if (node.token) parts.push(`=${node.token}`);
    if (node.type === "pure-token") {
      if (!node.token) throw UNFIT;
    } else if (node.type === "integer" && /^num/.test(node.name) && next?.multiple && next.type === "block") {
      const { type, names } = groupsOf(next);
      params.push({ name: "data", type });
      parts.push(`#${names.join(",")}`);
      return true;
    } else if (node.type === "integer" && /^num/.test(node.name) && next?.multiple) {
      params.push({ name: plural(next.name), type: "Many" });
      parts.push("#");
      return true;
    } else if (node.type === "oneof" && !node.token && node.arguments.every((one) => wordOf(one)) && node.arguments.some((one) => one.type !== "pure-token")) {
      groups.push({ isRequired: true, options: node.arguments.map(option) });
    } else if (node.type === "oneof") {
      params.push({ name: camel(node.name), type: choice(node) });
      parts.push(".");
    } else if (node.type === "block") {
      if (!node.multiple) return walk(node.arguments, rest), false;
      const { type, names, record } = groupsOf(node);
      params.push({
        name: "data",
        type,
        flat: requires(rest) ? undefined : [...node.arguments.map((one) => `${camel(one.name)}: ${valueType(one)}`), "...more: Arg[]"],
      });
      parts.push(`${record ? ":" : ";"}${names.join(",")}`);
    } else if (node.multiple) {
      const last = rest.length === 0;
      params.push({ name: plural(node.name), type: "Many", rest: last });
      parts.push(last ? "*" : "@");
    } else {
      params.push({ name: camel(node.name), type: valueType(node) });
      parts.push(".");
    }
    return false;
  };
  const walk = (list, behind) => {
    for (let i = 0; i < list.length; i++) {
      const rest = [...list.slice(i + 1), ...behind];
      if (list[i].optional) optional(list[i]);
      else if (required(list[i], list[i + 1], rest)) i++;
    }
  };
  walk(nodes, []);
  // Values one after another, as many as must be given: the wire's own order, which needs no layout.
  const shape = parts.every((part) => part === ".") ? "" : parts.join(" ");
  return { shape, params, options, groups };
}

/** What repeated groups are given as: objects with the names in a group, or a record where these are a name and a value. */
function groupsOf(node) {
  const names = node.arguments.map((one) => camel(one.name));
  if (node.arguments.some((one) => one.optional || one.type === "block" || one.type === "oneof" || one.token)) throw UNFIT;
  const record = names.length === 2 && names[1] === "value";
  const object = `{ ${node.arguments.map((one) => `${camel(one.name)}: ${valueType(one)}`).join("; ")} }`;
  return { names, record, type: record ? `Readonly<Record<string, Arg>> | readonly ${object}[]` : `${object} | readonly ${object}[]` };
}

function signaturesOf(command, { params, options, groups }, optionsName, waits) {
  const { base: declared, count, options: decisive } = repliesOf(command);
  const own = options.length + groups.length > 0;
  const optional = groups.some(({ isRequired }) => isRequired) ? "" : "?";
  const name = [own ? optionsName : "", waits ? "WaitOptions" : ""].filter(Boolean).join(" & ");
  if (own && params.some(({ rest }) => rest)) throw UNFIT;
  const signature = (list, reply, optionsText) => {
    const texts = list.map(({ name, type, optional, rest }) => (rest ? `...${name}: ${type}[]` : `${name}${optional ? "?" : ""}: ${type}`));
    if (optionsText) texts.push(optionsText);
    return `(${texts.join(", ")}) => ${reply}`;
  };
  const chosen = Object.entries(decisive);
  const named = (option) => [...options, ...groups.flatMap((group) => group.options)].find((one) => one.name === option);
  const signatures = [];
  let list = params;
  let base = declared;
  if (count) {
    const at = params.findIndex(({ optional }) => optional);
    if (at >= 0) {
      signatures.push(signature(params.slice(0, at), type(base)));
      list = params.map((param, index) => (index === at ? { ...param, optional: false } : param));
      base = count;
    } else {
      chosen.unshift(["count", count]);
    }
  }
  for (const [option, shape] of chosen) {
    const found = named(option);
    if (!found) throw new Advice(`${command.name} is declared to reply ${shape} with the option ${option}, which it does not have.`);
    signatures.push(signature(list, type(shape), `options: ${name} & { ${option}: ${found.type === "boolean" ? "true" : found.type} }`));
  }
  if (chosen.length > 0) {
    const without = chosen.map(([option]) => `${option}?: ${named(option).type === "boolean" ? "false" : "undefined"}`).join("; ");
    signatures.push(signature(list, type(base), `options${optional}: ${name} & { ${without} }`));
    const any = [...new Set([base, ...chosen.map(([, shape]) => shape)].flatMap((shape) => type(shape).split(" | ")))];
    signatures.push(signature(list, any.includes("Reply") ? "Reply" : any.join(" | "), `options: ${name}`));
  } else {
    signatures.push(signature(list, type(base), name && `options${optional}: ${name}`));
  }
  // Groups may also be written one after another, which leaves no place for options.
  const data = params.find(({ flat }) => flat);
  if (data) signatures.push(`(${[...params.slice(0, params.indexOf(data)).map(({ name, type }) => `${name}: ${type}`), ...data.flat].join(", ")}) => ${type(declared)}`);
  return signatures;
}

/** A reply chosen by the arguments has to be one of those declared. */
function verify({ name, reply }, shape) {
  const cores = (text) => alternatives(text).map((one) => one.replace(/\?$/, ""));
  const declared = cores(reply);
  if (declared.some((one) => one === "any" || one === "[any]" || one === "{any}")) return;
  for (const one of cores(shape)) {
    if (!declared.includes(one)) throw new Advice(`generate.mjs says that ${name} may reply ${shape}; it is declared to reply ${reply}.`);
  }
}

/** Splits `a | b` at the top level. */
function alternatives(text) {
  const parts = [""];
  let depth = 0;
  for (const char of text) {
    if ("[{<".includes(char)) depth++;
    if ("]}>".includes(char)) depth--;
    if (char === "|" && depth === 0) parts.push("");
    else parts[parts.length - 1] += char;
  }
  return parts.map((part) => part.trim());
}

/** A reply's shape as a type. */
export function type(shape) {
  let at = 0;
  const blanks = () => {
    while (shape[at] === " ") at++;
  };
  const union = () => {
    const all = [one()];
    for (blanks(); shape[at] === "|"; blanks()) {
      at++;
      all.push(one());
    }
    const flat = [...new Set(all.flat())];
    return flat.includes("Reply") ? ["Reply"] : [...flat.filter((name) => name !== "null"), ...flat.filter((name) => name === "null")];
  };
  const list = (close) => {
    const items = [];
    for (blanks(); shape[at] !== close; blanks()) items.push(union().join(" | "));
    at++;
    return items;
  };
  const one = () => {
    blanks();
    const char = shape[at];
    let name;
    if (char === "[") {
      at++;
      const items = list("]");
      name = items.length === 1 ? array(items[0]) : `[${items.join(", ")}]`;
    } else if (char === "<") {
      at++;
      name = array(list(">")[0]);
    } else if (char === "{") {
      at++;
      name = `Record<string, ${list("}")[0]}>`;
    } else {
      const word = /^[a-z]+/.exec(shape.slice(at))?.[0];
      name = { ok: '"OK"', int: "number", big: "Int", bytes: "B", raw: "Uint8Array", double: "number", bool: "boolean", simple: "string", any: "Reply" }[word];
      if (!name) throw new Advice(`"${shape}" is not a valid reply shape. See src/commands/mod.rs.`);
      at += word.length;
    }
    if (shape[at] !== "?") return name;
    at++;
    return name === "Reply" ? name : [name, "null"];
  };
  const whole = union().join(" | ");
  if (at < shape.length) throw new Advice(`"${shape}" is not a valid reply shape. See src/commands/mod.rs.`);
  return whole;
}

function optionsType({ options, groups }) {
  const parts = [];
  if (options.length > 0) parts.push(`{ ${options.map(({ name, type }) => `${name}?: ${type}`).join("; ")} }`);
  for (const { isRequired, options } of groups) parts.push(`${isRequired ? "ExactlyOne" : "OneOf"}<{ ${options.map(({ name, type }) => `${name}: ${type}`).join("; ")} }>`);
  return parts.length > 0 ? parts.join(" & ") : undefined;
}

/** What a value may be. A cursor is what an earlier reply said, which is text. */
function valueType(node) {
  // WEIGHTS takes doubles, whatever its declaration says.
  if (node.type === "double" || node.name === "weight") return "Double";
  if (node.type === "integer" || node.type === "unix-time") return node.name === "cursor" ? "Arg" : "Integer";
  if (node.type === "oneof") return choice(node);
  if (node.type === "block") throw UNFIT;
  return "Arg";
}

/** The word that an option begins with. */
function wordOf(node) {
  return node.token ?? (node.type === "block" ? wordOf(node.arguments[0]) : undefined);
}

function tuple(node) {
  if (node.arguments.some((one, index) => (one.token && (index > 0 || node.token)) || one.optional || one.multiple)) throw UNFIT;
  return `readonly [${node.arguments.map((one) => `${camel(one.name)}: ${valueType(one)}`).join(", ")}]`;
}

function choice(node) {
  if (node.arguments.every((one) => one.type === "pure-token")) return `Word<${node.arguments.map((one) => JSON.stringify(one.token)).join(" | ")}>`;
  if (node.arguments.some((one) => one.token && one.type !== "pure-token") || node.arguments.some((one) => one.type === "block")) throw UNFIT;
  return "Arg";
}

function word_(text) {
  return `Word<${JSON.stringify(text)}>`;
}

function array(text) {
  return alternatives(text).length > 1 ? `(${text})[]` : `${text}[]`;
}

function plural(name) {
  const one = camel(name);
  const many = one.endsWith("s") ? one : `${one}s`;
  // A name that JavaScript keeps for itself.
  return many === "arguments" ? "args" : many;
}

function camel(name) {
  const text = name.replace(/[-|.]([a-z0-9])/g, (_, letter) => letter.toUpperCase());
  return /^(?:function|default|in|new|delete|class|var|with)$/.test(text) ? `${text}_` : text;
}

/** The text of slim.ts: the methods whose commands cachelet/slim leaves out. */
export function leftOut(commands) {
  const kept = ["", ...readManifest().slim.features];
  const names = commands.filter(({ feature, reply }) => !kept.includes(feature) && reply !== "container").flatMap(({ name }) => [...new Set([camel(name), camel(name.replaceAll("_", "-"))])].map((method) => JSON.stringify(method)));
  return `// Written by scripts/generate.mjs from the command table and wasm-pack.toml. Never edited.

/** Methods whose commands \`cachelet/slim\` leaves out. */
export type LeftOut =
${names.sort().map((name) => `  | ${name}`).join("\n")};
`;
}

/** What follows from commands.json and from the oracle: each file with its text. */
export function following() {
  const commands = JSON.parse(readFileSync(join(root, "js/generated/commands.json"), "utf8"));
  const methods = methodsOf(commands);
  const byName = new Map(methods.map(({ name, method, waits, mayBlock }) => [name, { method, isAsyncOnly: waits && !mayBlock }]));
  const page = commandsPage(commands, byName, readManifest().slim.features);
  return { "docs/commands.md": page, "js/generated/commands.ts": generate(methods, commands), "js/generated/marks.ts": marked(commands), "js/generated/reads.ts": kept(commands), "js/generated/routes.ts": routes(commands), "js/generated/traits.ts": traits(commands), "js/generated/slim.ts": leftOut(commands), "docs/differences.md": differencesPage().fresh };
}

if (import.meta.main) {
  await program(async () => {
    const rust = await nativeRust(await wasmRust());
    const env = { ...process.env, ...rust.env, UPDATE_GENERATED: "1" };
    if (!(await run(rust.cargo, ["test", "--quiet", "--test", "catalog", "generated"], { env }))) throw new Advice("could not generate the command table. See the error above.");
    for (const [name, text] of Object.entries(following())) {
      if (existsSync(join(root, name)) && text === readFileSync(join(root, name), "utf8")) continue;
      writeFileSync(join(root, name), text);
      say(`updated ${name}`);
    }
  });
}
