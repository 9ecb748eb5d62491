// @ts-check
// Decides which commands need confirmation on a real database. Reads need none, and neither do writes that add or set
// values, unless they replace a key of another type. Everything else does. The decision follows the server's own
// declarations, which COMMAND INFO returns.
import { isRepeatable } from "../../dist/client/core/traits.js";
import { word } from "../../dist/client/names.js";
import { keysOf } from "../../dist/client/scatter.js";
import { splitLine } from "../../dist/resp/split.js";
import { itemsOf, textOf } from "../learn/replies.js";
import { switchesDatabase } from "./session.js";

/** @typedef {import("./inspector.js").Reply} Reply */
/** @typedef {{ flags: string[], categories: string[], keys: string[][] }} Declaration `keys` has the flags of each key specification. */
/**
 * @typedef {object} Lookup
 * @property {(name: string) => Promise<Reply>} command Sends COMMAND INFO for one command.
 * @property {(keys: Uint8Array[]) => Promise<string[]>} types Sends TYPE for keys in the database that the lines go to.
 */
/** @typedef {{ line: string, isRead: boolean, risk?: string }} Assessment `risk` says why the line needs confirmation. */

const RISKS = {
  database: "Can delete or replace a whole database",
  removal: "Can delete, move or expire data",
  destination: "Replaces its destination key",
  change: "Can remove or alter existing data",
  script: "Runs a script that may write, or changes the server's scripts",
  admin: "Administers the server",
  unknown: "Not a known command, so its effect is unknown",
  unchecked: "The server did not say what this command does",
  uncheckedKey: "Replaces a key whose type could not be checked",
};

const TYPE_NAMES = new Map([
  ["zset", "sorted set"],
  ["ReJSON-RL", "JSON document"],
]);

/** Declarations describe a command with all its options. Without these, the following commands only read. */
const WRITING_OPTIONS = new Map([
  ["sort", ["store"]],
  ["georadius", ["store", "storedist"]],
  ["georadiusbymember", ["store", "storedist"]],
]);

/** @param {string[]} words @param {string[]} options */
const hasOption = (words, options) => words.slice(2).some((one) => options.includes(one));

/** Field expiry and XADD's trimming remove data, although Redis declares them as updates. @param {string[]} words */
const removesUndeclared = (words) =>
  words[0].includes("expire") || (words[0] === "xadd" && hasOption(words, ["maxlen", "minid"]));

/** @param {string[]} words */
function isRead(words) {
  const options = WRITING_OPTIONS.get(words[0]);
  return options ? !hasOption(words, options) : isRepeatable(words);
}

/** @param {Reply} reply */
const textsOf = (reply) => itemsOf(reply).map(textOf);

/**
 * Finds the declaration of a command or subcommand in a RESP2 reply to COMMAND INFO.
 * @param {Reply} reply
 * @param {string[]} words
 * @returns {Declaration | undefined}
 */
function declarationOf(reply, words) {
  const command = itemsOf(reply).map(itemsOf)[0] ?? [];
  if (command.length < 10) return undefined;
  const subcommands = itemsOf(command[9]).map(itemsOf);
  const fields =
    subcommands.length > 0 && words.length > 1
      ? subcommands.find(([name]) => textOf(name) === `${words[0]}|${words[1]}`)
      : command;
  if (!fields) return undefined;
  const keys = itemsOf(fields[8]).map((spec) => textsOf(itemsOf(spec)[textsOf(spec).indexOf("flags") + 1]));
  return { flags: textsOf(fields[2]), categories: textsOf(fields[6]), keys };
}

/** @param {Declaration | undefined} declaration @param {string[]} words */
function riskOf(declaration, words) {
  if (!declaration) return RISKS.unknown;
  const { flags, categories, keys } = declaration;
  if (flags.includes("admin")) return RISKS.admin;
  if (categories.includes("@scripting")) return RISKS.script;
  if (!flags.includes("write")) return categories.includes("@dangerous") ? RISKS.admin : undefined;
  if (keys.length === 0) return RISKS.database;
  if (keys.flat().includes("delete") || removesUndeclared(words)) return RISKS.removal;
  if (keys.length > 1 && keys.flat().includes("OW")) return RISKS.destination;
  if (categories.includes("@keyspace")) return RISKS.removal;
  // A write that is allowed when memory is full does not add data.
  return flags.includes("denyoom") && !categories.includes("@dangerous") ? undefined : RISKS.change;
}

/**
 * Whether a command stores a string whatever its keys hold. The declaration of SET cannot say so, because it covers all
 * options: with these, SET leaves a key of another type alone.
 * @param {Declaration} declaration
 * @param {string[]} words
 */
function overwrites({ keys }, words) {
  if (words[0] === "set") return !words.slice(3).some((option) => ["nx", "get", "ifeq"].includes(option));
  return keys.some((flags) => flags.includes("OW") && flags.includes("update"));
}

/** @param {string[] | undefined} types The types of the keys that a command overwrites, if they are known. */
function riskOfOverwriting(types) {
  if (!types) return RISKS.uncheckedKey;
  const lost = types.find((type) => type !== "none" && type !== "string");
  return lost && `Replaces an existing ${TYPE_NAMES.get(lost) ?? lost} with a string`;
}

/**
 * Judges each line by the arguments that would be sent, so case, quotes and escapes make no difference.
 * @param {string[]} lines
 * @param {Lookup} lookup Reads never need it. If it fails, the command needs confirmation.
 * @returns {Promise<Assessment[]>}
 */
export function assess(lines, lookup) {
  /** @type {Map<string, Promise<Reply | undefined>>} */
  const replies = new Map();
  const commands = lines.map((line) => splitLine(line) ?? []);
  const firstSwitch = commands.findIndex(([name]) => switchesDatabase(word(name)));
  return Promise.all(
    lines.map(async (line, at) => {
      const args = commands[at];
      const words = args.map(word);
      // A line with unbalanced quotes is never sent.
      if (words.length === 0 || isRead(words)) return { line, isRead: true };
      const request = replies.get(words[0]) ?? lookup.command(words[0]).catch(() => undefined);
      replies.set(words[0], request);
      const reply = await request;
      const declaration = reply && declarationOf(reply, words);
      const risk = reply ? riskOf(declaration, words) : RISKS.unchecked;
      if (risk || !declaration || !overwrites(declaration, words)) return { line, isRead: false, risk };
      const isInKnownDatabase = firstSwitch < 0 || at < firstSwitch;
      const keys = keysOf(args).map((index) => args[index]);
      const types = isInKnownDatabase ? await lookup.types(keys).catch(() => undefined) : undefined;
      return { line, isRead: false, risk: riskOfOverwriting(types) };
    }),
  );
}

/** A paste runs without Enter, so it needs confirmation unless it only reads. @param {Assessment[]} commands @param {boolean} isPaste */
export const needsConfirmation = (commands, isPaste) =>
  commands.some(({ isRead, risk }) => (isPaste ? !isRead : risk !== undefined));
