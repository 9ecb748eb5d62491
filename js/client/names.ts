// Matches commands against the lists of names that are generated from the command table.
import { isBytes } from "../resp/bytes.js";
import type { Arg } from "../resp/codec.js";

const decoder = new TextDecoder();

/** An argument as a lowercase protocol word. */
export const word = (arg: Arg | undefined): string =>
  (isBytes(arg) ? decoder.decode(arg) : String(arg ?? "")).toLowerCase();

let lastName = "";
let lastLowercase = "";

/** A command's name in lowercase. Every layer of a client asks for it, so the last result is cached. */
export function commandName(args: readonly Arg[]): string {
  const name = args[0];
  if (typeof name !== "string") return word(name);
  if (name !== lastName) {
    lastName = name;
    lastLowercase = name.toLowerCase();
  }
  return lastLowercase;
}

/** Creates a test for a space-separated list of commands, in which a subcommand is written as `client|reply`. */
export function membersOf(list: string): (args: readonly Arg[]) => boolean {
  let names: Map<string, boolean> | undefined;
  return (args) => {
    // A container maps to false, so that other commands need no look at their second argument.
    names ??= new Map([
      ...list.split(" ").map((name) => [name.split("|")[0]!, false] as const),
      ...list.split(" ").map((name) => [name, true] as const),
    ]);
    const name = commandName(args);
    const isMember = names.get(name);
    return isMember === false ? names.has(`${name}|${word(args[1])}`) : isMember === true;
  };
}

/** The index of BLOCK in XREAD or XREADGROUP, or -1. A group, consumer or stream may have that name too. */
export function blockOptionAt(args: readonly Arg[]): number {
  for (let at = 1; at < args.length; at++) {
    const option = word(args[at]);
    if (option === "block") return at;
    if (option === "streams") break;
    if (option === "group") at += 2;
  }
  return -1;
}
