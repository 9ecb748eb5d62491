// The `match` option, which limits an import to the keys that match a glob pattern.
//
// The engine skips the other keys of an RDB file as it reads. Commands can derive any key from any other, so an
// append-only file runs whole in a private database, from which the other keys are then deleted.
import { keyspaceOf, scanPages, SeenKeys } from "./dump.js";
import { ask, type Runner, textOf } from "./items.js";
import { ImportError } from "./log.js";

export type Pattern = string | Uint8Array;

/** Lists the keys of a database that match. */
export function scanMatching(runner: Runner, db: number, match: Pattern): AsyncGenerator<Uint8Array[]> {
  const run: Runner["run"] = (index, [scan]) => runner.run(index, [[...scan!, "MATCH", match]]);
  return scanPages({ run }, db);
}

/** The part of an import's report that explains why no key was found. */
interface Counts {
  expired: number;
  skipped?: Record<string, number>;
  commands: number;
}

/** Throws if the file had nothing to restore. `found` counts the matching keys that were imported or exist already. */
export function checkMatched(match: Pattern, found: number, { expired, skipped = {}, commands }: Counts): void {
  if (found > 0) return;
  const pattern = JSON.stringify(textOf(match));
  if (expired > 0) throw new ImportError(`every key that matches ${pattern} has expired (${expired} in all)`);
  if (Object.keys(skipped).length > 0) throw new ImportError(`no key of a supported type matches ${pattern}`);
  // SCAN hides the keys of an append-only file that have expired.
  if (commands > 0) throw new ImportError(`no key matches ${pattern}, or all that match have expired`);
  const advice = /[[\\]/.test(textOf(match)) ? ". To match one of * ? [ ] \\ literally, put a backslash before it" : "";
  throw new ImportError(`no key matches ${pattern}${advice}`);
}

/** Deletes the function libraries of a private database, and the keys that do not match. Returns the number of the others. */
export async function keepMatching(staging: Runner, match: Pattern): Promise<number> {
  let kept = 0;
  await ask(staging, 0, "FUNCTION", "FLUSH", "SYNC");
  for (const db of keyspaceOf(await ask(staging, 0, "INFO", "keyspace")).keys()) {
    const wanted = new SeenKeys();
    for await (const keys of scanMatching(staging, db, match)) for (const key of keys) if (wanted.add(db, key)) kept++;
    for await (const keys of scanPages(staging, db)) {
      const others = keys.filter((key) => !wanted.has(db, key));
      if (others.length > 0) await ask(staging, db, "DEL", ...others);
    }
  }
  return kept;
}
