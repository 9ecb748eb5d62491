// Decides at startup which data a server loads and where it saves, and converts data that is in another layout.
import { existsSync } from "node:fs";
import { basename, resolve } from "node:path";
import { type HostSettings, UsageError } from "../options.js";
import { DEFAULT_STORAGE, layoutOf } from "../transfer/layout.js";
import { NOTICE, WARNING } from "./log.js";
import { isRedisLog, redisFilesIn } from "./redis-data.js";
import { holdsData, holdsLog, unusableDirectory } from "./server-store.js";
import type { Source, Startup } from "./startup.js";
import { finishSwap } from "./swap.js";

/** Sets `storage`, `storageError`, `hasLog` and `redisFile` in the settings. The working directory must be `dir`. */
export async function findData(startup: Startup): Promise<void> {
  const { settings, say } = startup;
  const isNamed = settings.storage !== "";
  const root = resolve(settings.storage || defaultStorage(startup));
  settings.storage = root;
  let write: (() => Promise<void>) | undefined;
  try {
    if (finishSwap(root)) say(`Finished an interrupted conversion of ${root}`, NOTICE);
    const [source, ...others] = sources(root, isNamed, startup);
    // A configuration with its own dbfilename changes its directory when its persistence options are removed.
    const common = resolve(DEFAULT_STORAGE);
    if (!isNamed && root !== common && (source?.kind ?? "redis") === "redis" && holdsData(common, startup.door))
      say(
        `Not loading ${common}, because this dbfilename uses ${root}. If it is this server's data, add --storage ${DEFAULT_STORAGE}`,
        WARNING,
      );
    if (!source) return;
    for (const other of others) say(notLoaded(other, source), WARNING);
    settings.hasLog = hasLog(source, startup);
    if (source.kind === "redis" && settings.workers === 0) settings.redisFile = source.path;
    else if (fits(source, settings)) settings.storage = source.path;
    else write = (await import("./convert.js")).lockForConversion(source, root, startup);
  } catch (error) {
    if (settings.needsStorage) throw error instanceof UsageError ? error : unusableDirectory(error, settings);
    settings.storageError = (error as Error).message;
  }
  await write?.();
}

/** Redis servers share a directory by using different values of `dbfilename`, so each value has its own store. */
function defaultStorage({ parameter, settings }: Startup): string {
  const name = parameter("dbfilename");
  if (name === "dump.rdb") return DEFAULT_STORAGE;
  const own = `${DEFAULT_STORAGE}-${basename(name, ".rdb")}`;
  // Configurations that ask for persistence have always used the common name.
  return !settings.asksForStorage || existsSync(own) ? own : DEFAULT_STORAGE;
}

/** All data that the server could load, in order of precedence. Cachelet's own is newer than the files it was loaded from. */
function sources(root: string, isNamed: boolean, { door, parameter, settings }: Startup): Source[] {
  const single: Source[] = holdsData(root, door) ? [{ kind: "single", path: root }] : [];
  const clusters = (isNamed ? [root] : [root, resolve(".")]).flatMap((path): Source[] => {
    const { workers } = layoutOf(path);
    return workers.some(({ store }) => holdsData(store, door)) ? [{ kind: "workers", path, workers }] : [];
  });
  const redis = [...new Set([resolve("."), root])]
    .flatMap((directory) => redisFilesIn(directory, parameter))
    .map((path): Source => ({ kind: "redis", path }));
  return settings.workers > 0 ? [...clusters, ...single, ...redis] : [...single, ...clusters, ...redis];
}

function hasLog(source: Source, { door, parameter }: Startup): boolean {
  if (source.kind === "redis") return isRedisLog(source.path, parameter);
  const stores = source.kind === "single" ? [source.path] : source.workers.map(({ store }) => store);
  return stores.some((store) => holdsLog(store, door));
}

/** Whether the server can load the data as it is. Additional workers start without slots. */
const fits = (source: Source, { workers }: HostSettings): boolean =>
  source.kind === "workers" ? source.workers.at(-1)!.number <= workers : source.kind === "single" && workers === 0;

/** Names a source in the log. */
const named = ({ kind, path }: Source): string =>
  kind === "redis" ? path : `the data of ${kind === "single" ? "a single server" : "workers"} in ${path}`;

function notLoaded(other: Source, source: Source): string {
  const command =
    other.kind === "redis"
      ? `cachelet import ${other.path} --replace`
      : `cachelet export FILE --storage ${other.path} --layout ${other.kind}, then cachelet import FILE --replace`;
  return `Not loading ${named(other)}, because ${named(source)} takes precedence. If it is not obsolete, copy it over this server's keys with: ${command} -p PORT`;
}
