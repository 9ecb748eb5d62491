// The files that a Redis server has left in its directory: which of them it would load, and loading them.
import { existsSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Cachelet } from "../../client/client.js";
import { UsageError } from "../options.js";
import { NOTICE, type Say, WARNING } from "./log.js";

/** Returns the value of a CONFIG parameter. */
export type Parameter = (name: string) => string;

/**
 * The snapshot and the append-only file in a directory, the one that Redis would load first. Redis ignores the other
 * even if it is the only one, and starts empty. Here it is the fallback.
 */
export function redisFilesIn(directory: string, parameter: Parameter): string[] {
  const name = parameter("appendfilename");
  // Before Redis 7, the log was a single file.
  const logs = [join(directory, parameter("appenddirname"), `${name}.manifest`), join(directory, name)];
  const log = logs.filter((path) => existsSync(path)).slice(0, 1);
  const snapshot = [join(directory, parameter("dbfilename"))].filter((path) => existsSync(path));
  const paths = parameter("appendonly") === "yes" ? [...log, ...snapshot] : [...snapshot, ...log];
  return paths.filter((path) => statSync(path).isFile());
}

/** Whether a path from {@link redisFilesIn} is the append-only file or its manifest. */
export const isRedisLog = (path: string, parameter: Parameter): boolean => !path.endsWith(parameter("dbfilename"));

/**
 * Loads an RDB file, an append-only file or the files of a manifest into an empty database. `storage` is the server's
 * data directory. `listen` is called once clients would get LOADING, so that none sees the database empty. An empty log
 * needs no loading, and does not call it.
 *
 * Clients get LOADING until the returned function is called. After a failure, they get it until the database is closed.
 */
export async function loadRedisFile(
  db: Cachelet,
  path: string,
  storage: string,
  parameter: Parameter,
  say: Say,
  listen?: () => Promise<void>,
): Promise<() => void> {
  const { Import, ImportError } = await import("../../redis-files/index.js");
  const { countEvictions, liftMaxmemory } = await import("../../redis-files/eviction.js");
  const { dataFiles } = await import("../transfer/log-files.js");
  const { door } = db.instance;
  const begun = Date.now();
  const allowsTruncated = parameter("aof-load-truncated") === "yes";
  const isLog = isRedisLog(path, parameter);
  const hasMaxstorage = Number(parameter("maxstorage")) > 0;
  const limits = hasMaxstorage ? "maxmemory and maxstorage" : "maxmemory";
  let current = path;
  let listening: Promise<void> | undefined;
  say(`Loading Redis data from ${path}`, NOTICE);
  door.rarely((engine) => engine.import_at_start(true));
  // The import cannot know that commands follow an RDB preamble. A server evicts once it has started.
  const restoreMaxmemory = isLog ? liftMaxmemory(door) : undefined;
  const work = new Import(db.instance, {});
  try {
    // An empty log is valid, and an empty snapshot is not.
    const parts = dataFiles(path).filter((part) => !isLog || statSync(part.path).size > 0);
    const sources = parts.map(async function* (part) {
      current = part.path;
      await (listening ??= listen?.());
      yield* part.bytes();
    });
    await work.readParts(sources);
    const { cut, modules } = work.report;
    if (cut) {
      const why = `it ends with an incomplete command or transaction at byte ${cut.at}`;
      if (!allowsTruncated) throw new ImportError(`${why}, and aof-load-truncated is no`);
      say(`Ignored the last ${cut.bytes} bytes of ${current}: ${why}`, WARNING);
    }
    if (modules.length > 0) say(`Skipped auxiliary module data: ${modules.join(", ")}`, WARNING);
  } catch (error) {
    // A failure to listen is not a fault of the file.
    await listening;
    if (db.instance.closed) throw error;
    // A full database would refuse writes with OOM, which takes precedence over LOADING.
    db.instance.work(() => work.undo());
    const { isUnsupported } = await import("../transfer/copy.js");
    const skipping = isUnsupported(error as Error)
      ? ` To keep all other keys, run "cachelet import ${path} --skip-unsupported --storage ${storage}" and start again.`
      : "";
    const advice = hasMaxstorage && /out of memory/.test(String(error)) ? ` The data must fit in ${limits}.` : skipping;
    throw new UsageError(
      `cannot load ${current}: ${(error as Error).message}. Nothing was changed.${advice} To start without it, move ${path} away or choose another --dir`,
    );
  }
  return () => {
    work.end(true);
    const evicted = countEvictions(door);
    if (evicted > 0) say(`Evicted ${evicted} keys of ${path}, because they did not fit in ${limits}`, WARNING);
    restoreMaxmemory?.();
    door.rarely((engine) => engine.import_at_start(false));
    const seconds = ((Date.now() - begun) / 1000).toFixed(3);
    say(
      `DB loaded from ${isLog ? "append only file" : "disk"}: ${seconds} seconds, ${db.instance.stats().keys} keys`,
      NOTICE,
    );
  };
}
