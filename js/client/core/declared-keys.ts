// Lets Cachelet's own scripts promise to write only the keys that they declare, so that read caches keep other entries.
import { commandName } from "../names.js";
import type { Args } from "./endpoint.js";

/** The first line of such a script. It is a Lua comment, because Redis rejects unknown flags in a shebang. */
export const WRITES_DECLARED_KEYS = "-- cachelet: writes only KEYS\n";

/** Returns the keys of an EVAL that makes this promise, or undefined for any other command. */
export function declaredKeys(args: Args): Args | undefined {
  const source = args[1];
  if (commandName(args) !== "eval" || typeof source !== "string") return undefined;
  return source.startsWith(WRITES_DECLARED_KEYS) ? args.slice(3, 3 + Number(args[2])) : undefined;
}
