// The `match` option, which limits an import to the keys that match a glob pattern.
//
// The engine skips the other keys of an RDB file as it reads. Commands can derive any key from any other, so an
// append-only file runs whole in a private database, from which the other keys are then deleted.
import { isBytes } from "../resp/bytes.js";
import { checkChunk } from "./arguments.js";
import { keyspaceOf, scanPages, SeenKeys } from "./dump.js";
import type { ImportReport, Source } from "./index.js";
import { ask, type Runner, textOf } from "./items.js";
import { ImportError } from "./log.js";

export type Pattern = string | Uint8Array;

const JOINED_BYTES = 256 << 10;

/** Joins small chunks, such as the 4 KB of an R2 object's body. A call into the engine costs more than skipping those. */
export async function* joinChunks(source: Source): AsyncGenerator<Uint8Array> {
  const joined = new Uint8Array(JOINED_BYTES);
  let length = 0;
  for await (const chunk of isBytes(source) ? [source] : source) {
    checkChunk(chunk);
    if (length + chunk.length > JOINED_BYTES) {
      yield joined.slice(0, length);
      length = 0;
    }
    if (chunk.length > JOINED_BYTES) yield chunk;
    else {
      joined.set(chunk, length);
      length += chunk.length;
    }
  }
  yield joined.subarray(0, length);
}

/** Lists the keys of a database that match. */
export function scanMatching(runner: Runner, db: number, match: Pattern): AsyncGenerator<Uint8Array[]> {
  const run: Runner["run"] = (index, [scan]) => runner.run(index, [[...scan!, "MATCH", match]]);
  return scanPages({ run }, db);
}

/** Throws if the file had nothing to restore. `found` counts the matching keys that were imported or exist already. */
export function checkMatched(match: Pattern, found: number, { expired, skipped = {}, commands }: ImportReport): void {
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
