// A request is a list of commands that are sent together: as a pipeline, a transaction, a script or a function call.
import { declarationOf } from "./commands.mjs";

/** Runs the commands in `args`, each of which is preceded by its length, and returns all replies. */
const RUN_COMMANDS = `
  local replies, at = {}, 1
  while at <= #args do
    local last = at + args[at]
    replies[#replies + 1] = redis.pcall(unpack(args, at + 1, last))
    at = last + 1
  end
  return replies`;

export const LIBRARY = `#!lua name=simulator\nredis.register_function('run', function(keys, args) ${RUN_COMMANDS} end)`;

const counted = (commands) => commands.flatMap((argv) => [String(argv.length), ...argv]);

const FORMS = {
  plain: (commands) => commands,
  multi: (commands) => [["MULTI"], ...commands, ["EXEC"]],
  eval: (commands) => [["EVAL", `local args = ARGV ${RUN_COMMANDS}`, "0", ...counted(commands)]],
  fcall: (commands) => [["FCALL", "run", "0", ...counted(commands)]],
};

export class Request {
  /**
   * @param {string[][]} commands
   * @param {keyof FORMS} form
   * @param {{ name: string, isOverwritten?: boolean, isModified?: boolean }[]} keys the keys that the commands name
   */
  constructor(commands, form, keys) {
    Object.assign(this, { commands, form, keys });
    this.declarations = commands.map(declarationOf);
    this.names = this.declarations.map(({ name }) => name);
    this.wire = FORMS[form](commands);
    this.keyNames = [...new Set(keys.map(({ name }) => name))];
  }

  /** Names the request in the kind of a failure. */
  get label() {
    return this.form === "plain" ? this.names[0].toUpperCase() : this.form.toUpperCase();
  }

  hasFlag(flag) {
    return this.declarations.some(({ flags }) => flags.includes(flag));
  }

  /** PFCOUNT stores the cardinality in the value. */
  get writes() {
    return this.hasFlag("write") || this.names.includes("pfcount");
  }

  /** Whether it can use keys that it does not name. */
  get usesOtherKeys() {
    return this.declarations.some(({ name, keys }) => keys.length === 0 || name.startsWith("sort"));
  }

  get usesSortedSets() {
    return this.declarations.some(({ group }) => group === "sorted-set" || group === "geo");
  }

  get bytes() {
    return this.wire.reduce((sum, argv) => argv.reduce((total, arg) => total + arg.length + 16, sum), 0);
  }

  get argumentCount() {
    return this.wire.reduce((sum, argv) => sum + argv.length, 0);
  }

  /** The names of the commands that ran without an error, given the replies to `wire`. */
  succeeded(replies) {
    if (this.form === "plain") return this.names.filter((_, at) => !replies[at].isError);
    const results = replies.at(-1).frame.items ?? [];
    return this.names.filter((_, at) => at < results.length && results[at].type !== "-");
  }

  /** The valid commands that can add data, given the model's replies. In an aborted transaction, the queued ones. */
  validWrites(replies) {
    const frames = replies.map(({ frame }) => frame);
    const results = this.form === "plain" ? frames : (frames.at(-1)?.items ?? frames.slice(1));
    const isValidWrite = (at) => this.declarations[at].flags.includes("denyoom") && results[at]?.type !== "-";
    return new Request(
      this.commands.filter((_, at) => isValidWrite(at)),
      "plain",
      this.keys,
    );
  }

  /** The pipeline of those commands whose index passes `test`. */
  only(test) {
    const commands = this.commands.filter((_, index) => test(index));
    return new Request(commands, this.form, this.keys);
  }
}
