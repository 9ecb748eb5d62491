// Recognises the Cachelet data in a directory, without changing or locking anything.
//
//   manifest, chunk_*, log_*    the store of a single server or of files()
//   value_*                     its values, with `maxstorage`
//   worker-1/nodes.conf         a worker's view of its cluster, for `serve --workers`
//   worker-1/data/              that worker's store
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { MANIFEST_NAME } from "../../generated/numbers.js";
import { isDatabaseObject } from "../../storage/internal/object-names.js";

/** A server's data directory below its `--dir`, unless `--storage` names another. */
export const DEFAULT_STORAGE = "cachelet-data";

/** One `worker-N` directory. */
export interface WorkerDirectory {
  /** N, from 1. */
  number: number;
  /** The directory of its store, which may not exist. */
  store: string;
  hasStore: boolean;
  /** The contents of its `nodes.conf`, or undefined if it has none. */
  nodes: string | undefined;
}

/** A directory can hold both kinds of data, if it was used with and without `--workers`. */
export interface Layout {
  hasStore: boolean;
  /** Sorted by number. */
  workers: WorkerDirectory[];
}

function namesIn(directory: string): string[] {
  try {
    return readdirSync(directory);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    if (code === "ENOENT" || code === "ENOTDIR") return [];
    throw error;
  }
}

const databaseFiles = (directory: string): string[] =>
  namesIn(directory).filter((name) => isDatabaseObject(name.replaceAll("_", "/")));

const isPack = (name: string): boolean => name.startsWith("value_");

/** The files of the store in a directory, without its values. A manifest comes first. */
export const storeFiles = (directory: string): string[] =>
  databaseFiles(directory)
    .filter((name) => !isPack(name))
    .sort((a, b) => Number(b === MANIFEST_NAME) - Number(a === MANIFEST_NAME) || (a < b ? -1 : 1));

/** A store that has lost its manifest still counts, so that opening it reports the damage. */
const hasStore = (directory: string): boolean => storeFiles(directory).length > 0;

/** Whether a store keeps values outside memory, with `maxstorage`. */
export const hasStoredValues = (directory: string): boolean => databaseFiles(directory).some(isPack);

/** A directory that does not exist has no store and no workers. */
export function layoutOf(directory: string): Layout {
  const workers = namesIn(directory)
    .filter((name) => /^worker-[1-9]\d*$/.test(name))
    .map((name): WorkerDirectory => {
      const [store, nodes] = [join(directory, name, "data"), join(directory, name, "nodes.conf")];
      return {
        number: Number(name.slice("worker-".length)),
        store,
        hasStore: hasStore(store),
        nodes: existsSync(nodes) ? readFileSync(nodes, "utf8") : undefined,
      };
    })
    .filter((worker) => worker.hasStore || worker.nodes !== undefined)
    .sort((a, b) => a.number - b.number);
  return { hasStore: hasStore(directory), workers };
}
