// Undoes the changes that a failed import has made to the function libraries of an in-process database.
import { ReplyError } from "../errors/index.js";
import type { Arg, Reply } from "../resp/codec.js";
import { addLibraries, LIST_LIBRARIES } from "./dump.js";
import { type Libraries, textOf } from "./items.js";

/**
 * Returns a function that restores the current libraries, and returns the first error if it cannot. `call` returns strings
 * as bytes, and errors as replies.
 */
export function saveLibraries(call: (args: readonly Arg[]) => Reply): () => ReplyError | undefined {
  const list = (): Libraries | ReplyError => {
    const reply = call(LIST_LIBRARIES);
    return reply instanceof ReplyError ? reply : addLibraries(new Map(), reply);
  };
  const before = list();
  // The slim build has no functions.
  if (before instanceof ReplyError && before.message.startsWith("ERR unknown command")) return () => undefined;
  return () => {
    const after = list();
    if (before instanceof ReplyError) return before;
    if (after instanceof ReplyError) return after;
    const commands: Arg[][] = [];
    for (const name of after.keys()) if (!before.has(name)) commands.push(["FUNCTION", "DELETE", name]);
    // A library that the file has replaced may hold the name of a function that another one needs back.
    const changed = [...before].filter(([name, code]) => textOf(after.get(name)) !== textOf(code));
    for (const [name] of changed) if (after.has(name)) commands.push(["FUNCTION", "DELETE", name]);
    for (const [, code] of changed) commands.push(["FUNCTION", "LOAD", code]);
    return commands.map(call).find((reply) => reply instanceof ReplyError);
  };
}
