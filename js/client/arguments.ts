// From the arguments of a method to the arguments on the wire: the one encoder that reads the layouts of the generated table.
import { isBytes } from "../resp/bytes.js";
import { TAKES_OVER } from "../generated/commands.js";
import { membersOf } from "./names.js";
import type { Arg } from "../resp/codec.js";

/** Whether it is sent as it is. */
export function isValue(given: unknown): given is Arg {
  return typeof given === "string" || typeof given === "number" || typeof given === "bigint" || isBytes(given);
}

/** Whether it is an object of options, or of fields: no array, bytes, Map or Set. */
export function isPlain(given: unknown): given is Record<string, unknown> {
  return typeof given === "object" && given !== null && !Array.isArray(given) && !(Symbol.toStringTag in given);
}

const isNumeric = (given: unknown): given is number | bigint | string =>
  typeof given === "string" ? /^\d+$/.test(given) : typeof given === "number" || typeof given === "bigint";

/** What a layout is made of; scripts/generate.mjs writes it. */
const enum Kind {
  /** `.`: a value. */
  Value,
  /** `?`: a value that may be missing. */
  Maybe,
  /** `*`: the values that remain. */
  Rest,
  /** `@`: an array. */
  List,
  /** `#`: an array behind its length; `#a,b`: groups behind their number. */
  Counted,
  /** `:a,b`: groups, or a record from the first to the second. */
  Record,
  /** `;a,b`: groups, or one. */
  Groups,
  /** `%a,b`: groups, or a record, of which all firsts come before all seconds. */
  Columns,
  /** `=WORD`: a word. */
  Word,
  /** Here the options stand. */
  Options,
}

interface Part {
  kind: Kind;
  /** The word; the names in a group. */
  names: readonly string[];
}

/** An option: its word, and what follows it: nothing, one value, several, or the word again before each. */
interface Option {
  word: string;
  takes: "" | "-" | "*" | "+";
}

/** A command of the generated table: how its method's arguments become those on the wire. */
export class Command {
  /** Method name. */
  readonly method: string;
  /** The name on the wire; two words for a subcommand. */
  readonly words: readonly string[];
  /** Values given one after another are already in the order of the wire. */
  readonly isFlat: boolean;
  /** Its reply is not text: it comes as bytes from every client. */
  readonly isBinary: boolean;
  readonly #layout: string;
  #parts: readonly Part[] | undefined;
  #options: Map<string, Option> | undefined;
  /** How many arguments come before the options at the least. */
  #least = 0;
  /** The last argument and result of {@link optionAfterTwo}. */
  #lastOption = "";
  #lastWord: string | undefined;

  /** @param line of the table: a name, and its layout */
  constructor(line: string) {
    const blank = line.indexOf(" ");
    this.isBinary = line[0] === "!";
    const name = line.slice(this.isBinary ? 1 : 0, blank < 0 ? undefined : blank);
    this.method = name.replace(/[|_.-]([a-z])/g, (_, letter: string) => letter.toUpperCase());
    this.words = name.toUpperCase().split("|");
    this.#layout = blank < 0 ? "" : line.slice(blank + 1);
    this.isFlat = !/[#=%]/.test(this.#layout);
  }

  #read(): readonly Part[] {
    const parts: Part[] = [];
    for (const text of this.#layout === "" ? [] : this.#layout.split(" ")) {
      const kind = ".?*@#:;%=".indexOf(text[0]!) as Kind;
      if (kind >= 0) {
        parts.push({ kind, names: text.slice(1).split(",") });
        if (kind !== Kind.Maybe && kind !== Kind.Rest && kind !== Kind.Word) this.#least++;
        continue;
      }
      const [, name, takes] = /^([a-z]+)(.*)$/.exec(text)!;
      if (!this.#options) {
        this.#options = new Map();
        parts.push({ kind: Kind.Options, names: [] });
      }
      this.#options.set(name!, { word: name!.toUpperCase(), takes: takes as Option["takes"] });
    }
    return (this.#parts = parts);
  }

  /** Whether the command has an option with this name that takes one value. */
  hasOption(name: string): boolean {
    return this.#layout.split(" ").includes(`${name}-`);
  }

  /** The word of an option that takes one value, if the command's options follow exactly two values, as those of SET do. */
  optionAfterTwo(name: string): string | undefined {
    if (name === this.#lastOption) return this.#lastWord;
    this.#lastOption = name;
    const parts = this.#parts ?? this.#read();
    const option = this.#options?.get(name);
    const fits = parts.length === 3 && parts[0]!.kind === Kind.Value && parts[1]!.kind === Kind.Value;
    return (this.#lastWord = fits && option?.takes === "-" ? option.word : undefined);
  }

  /** The arguments on the wire. Throws a TypeError for what cannot be sent; what is missing the engine complains of. */
  encode(args: readonly unknown[]): Arg[] {
    const { words } = this;
    // A literal has its final size at once. Copying `words` and pushing to it allocates twice.
    if (this.isFlat && words.length === 1 && args.length > 0 && isValue(args[0])) {
      if (args.length === 1) return [words[0]!, args[0]];
      if (args.length === 2 && isValue(args[1])) return [words[0]!, args[0], args[1]];
    }
    return this.#arrange(args);
  }

  #arrange(args: readonly unknown[]): Arg[] {
    const wire: Arg[] = this.words.slice();
    if (this.isFlat && args.every(isValue)) {
      for (const arg of args) wire.push(arg);
      return wire;
    }
    const parts = this.#parts ?? this.#read();
    let end = args.length;
    while (end > this.#least && args[end - 1] === undefined) end--;
    let options: Record<string, unknown> | undefined;
    if (this.#options && end > this.#least && isPlain(args[end - 1])) {
      options = args[--end] as Record<string, unknown>;
      // An optional value before the options may be undefined too.
      while (end > this.#least && args[end - 1] === undefined) end--;
    }
    let at = 0;
    for (const { kind, names } of parts) {
      if (kind === Kind.Options) {
        if (options) this.#put(wire, options);
      } else if (kind === Kind.Word) {
        wire.push(names[0]!);
      } else if (at < end) {
        const arg = args[at++];
        if (kind === Kind.Rest) {
          at--;
          while (at < end) this.#many(wire, args[at++]);
        } else if (kind === Kind.List) {
          this.#many(wire, arg);
        } else if (kind === Kind.Counted) {
          if (isNumeric(arg) && this.#layout.endsWith("# *")) return this.#withKeyCount(wire, arg, args.slice(at, end));
          const counted = wire.push(0);
          if (names.length > 1) this.#groups(wire, names, arg, names[1] === "value");
          else this.#many(wire, arg);
          wire[counted - 1] = (wire.length - counted) / names.length;
        } else if (kind === Kind.Value || kind === Kind.Maybe || isValue(arg)) {
          // Groups one after another are values: what is left over below.
          wire.push(this.#value(arg));
          if (kind !== Kind.Value && kind !== Kind.Maybe) while (at < end) wire.push(this.#value(args[at++]));
        } else {
          const start = wire.length;
          this.#groups(wire, names, arg, kind !== Kind.Groups);
          if (kind === Kind.Columns) {
            const pairs = wire.splice(start);
            for (const column of [0, 1]) for (let i = column; i < pairs.length; i += 2) wire.push(pairs[i]!);
          }
        }
      }
    }
    while (at < end) wire.push(this.#value(args[at++]));
    return wire;
  }

  /** Completes a script's call in Redis' form: the number of keys, the keys, and the other arguments. */
  #withKeyCount(wire: Arg[], count: number | bigint | string, rest: readonly unknown[]): Arg[] {
    const start = wire.push(count);
    for (const arg of rest) this.#many(wire, arg);
    const most = wire.length - start;
    // A string of digits could be either a count or a key.
    if (typeof count !== "string" && /^\d+$/.test(String(count)) && count <= most) return wire;
    throw new TypeError(`${this.method}() expects an array of keys, or their number from 0 to ${most}, got the ${typeof count} ${count}`);
  }

  /** Options go to the wire in the order of the layout: in a few commands one refers to the one before. */
  #put(wire: Arg[], options: Record<string, unknown>): void {
    const known = this.#options!;
    let names = Object.keys(options);
    for (const name of names) {
      if (!known.has(name)) throw new TypeError(`${this.method} has no option ${name}. Valid options: ${[...known.keys()].join(", ")}`);
    }
    if (names.length > 1) names = [...known.keys()].filter((name) => name in options);
    for (const name of names) {
      const option = known.get(name)!;
      const given = options[name];
      if (given === undefined || given === null || given === false) continue;
      if (option.takes === "+") {
        for (const one of Array.isArray(given) ? given : [given]) wire.push(option.word, this.#value(one));
        continue;
      }
      wire.push(option.word);
      if (option.takes === "-") wire.push(this.#value(given));
      else if (option.takes === "*") this.#many(wire, given);
    }
  }

  #many(wire: Arg[], given: unknown): void {
    if (Array.isArray(given)) for (const one of given) wire.push(this.#value(one));
    else wire.push(this.#value(given));
  }

  #groups(wire: Arg[], names: readonly string[], given: unknown, isRecord: boolean): void {
    if (Array.isArray(given)) {
      for (const one of given) this.#group(wire, names, one);
    } else if (isRecord && isPlain(given)) {
      // V8 reads the properties of this loop by position, and those of Object.keys() by name.
      for (const name in given) if (Object.prototype.hasOwnProperty.call(given, name)) wire.push(name, this.#value(given[name]));
    } else {
      this.#group(wire, names, given);
    }
  }

  #group(wire: Arg[], names: readonly string[], given: unknown): void {
    if (!isPlain(given)) throw new TypeError(`${this.method} expects objects with ${names.join(" and ")}`);
    for (const name of names) wire.push(this.#value(given[name]));
  }

  #value(given: unknown): Arg {
    if (isValue(given)) return given;
    const what = given === null ? "null" : Array.isArray(given) ? "an array" : typeof given === "object" ? "an object" : String(typeof given);
    throw new TypeError(`${this.method} expects a string, number, bigint or Uint8Array, got ${what}`);
  }
}

/** The commands of a generated table. */
export function commandsOf(table: string): Command[] {
  return table.split("\n").map((line) => new Command(line));
}

/** Whether a command would change the protocol or the purpose of its connection. */
export const takesOver = membersOf(TAKES_OVER);

/** Arguments of `call`, which may be anything in untyped programs. */
export function checkArgs(args: readonly unknown[]): readonly Arg[] {
  if (args.length === 0) throw new TypeError("call() requires a command name");
  if (!args.every(isValue)) throw new TypeError("call() expects a string, number, bigint or Uint8Array for each argument");
  if (takesOver(args)) {
    const word = String(args[0]).toUpperCase();
    throw new TypeError(`${word} is not supported by call() because it changes the connection state${word.endsWith("SUBSCRIBE") ? ". Use the subscribe methods" : ""}`);
  }
  return args;
}
