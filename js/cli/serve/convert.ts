// Converts stored data for a server with another layout: a single server, or another number of workers.
// The original stores move to a `previous-*` directory. Redis' files stay where they are.
import { randomBytes } from "node:crypto";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { Cachelet } from "../../client/client.js";
import { slotRanges } from "../../client/core/fixed-shards.js";
import { openWith } from "../../client/open.js";
import { keySlot } from "../../client/scatter.js";
import { Instance } from "../../database/instance.js";
import { openStore } from "../../database/recovery.js";
import { encode } from "../../resp/text.js";
import type { Store } from "../../storage/adapter.js";
import { files } from "../../storage/files.js";
import { UsageError } from "../options.js";
import {
  BUFFERED,
  fromDatabase,
  type Item,
  librariesIn,
  restoreLibraries,
  save,
  toDatabase,
} from "../transfer/copy.js";
import { hasStoredValues, storeFiles, type WorkerDirectory } from "../transfer/layout.js";
import { isMyself, parseNodes, slotOwners } from "../transfer/nodes.js";
import { NOTICE, WARNING } from "./log.js";
import { loadRedisFile } from "./redis-data.js";
import { flushDirectory, replaceFile } from "../../server/replace-file.js";
import type { Source, Startup } from "./startup.js";
import { abandonSwap, beginSwap, commitSwap, type Rename } from "./swap.js";

/** The databases that the source may use, unless `databases` is higher. */
const DATABASES = 1024;

/** Stores are written once, by SAVE. */
const MANUAL = { save: "", appendonly: "no" };

/** What one engine of the source has for a slot: its keys, keys that were moving to it, or obsolete copies. */
type Claim = (slot: number) => "owns" | "imports" | "obsolete";

/** The data of one engine. Without a store, it is the source's Redis file. */
interface Part {
  store?: Store;
  claim: Claim;
}

/** Locks the source and `root`, and throws if one is unavailable. Returns the function that converts the data. */
export function lockForConversion(source: Source, root: string, startup: Startup): () => Promise<void> {
  const directories = source.kind === "workers" ? source.workers.map(({ store }) => store) : [source.path];
  if (directories.some(hasStoredValues))
    throw new UsageError(
      `cannot convert ${source.path}: it uses maxstorage. Nothing was changed. Start it as before, and use cachelet export and cachelet import`,
    );
  const rootLock = files(root).open();
  const stores = new Map<number, Store>();
  const unlockWorkers = () => stores.forEach((store) => void store.close());
  try {
    if (source.kind === "workers")
      for (const { number, store, hasStore } of source.workers) if (hasStore) stores.set(number, files(store).open());
  } catch (error) {
    unlockWorkers();
    void rootLock.close();
    throw error;
  }
  return async () => {
    const { settings, say } = startup;
    try {
      const parts: Part[] =
        source.kind === "workers"
          ? partsOf(source.path, source.workers, stores)
          : [{ ...(source.kind === "single" && { store: rootLock }), claim: () => "owns" }];
      say(
        `Converting ${source.path} for ${settings.workers ? `--workers ${settings.workers}` : "a single server"}`,
        NOTICE,
      );
      const staging = beginSwap(root);
      const keys = await writeLayout(staging, source.path, parts, startup);
      // Windows cannot rename a directory with open files.
      unlockWorkers();
      const backup = `previous-${new Date().toISOString().replace(/[-:]/g, "")}`;
      const kind = settings.workers > 0 ? "workers" : "single";
      const retired = new Map([...retire(source.path, source.kind, backup), ...retire(root, kind, backup)]);
      // A store without its manifest is refused, so the manifest leaves first and arrives last.
      const arriving = entriesOf(staging, kind).reverse();
      commitSwap(root, [...retired, ...arriving.map((name): Rename => [join(staging, name), join(root, name)])]);
      const original = source.kind === "redis" ? source.path : join(source.path, backup);
      say(`Converted ${keys} keys into ${root}. The original data is in ${original}, and is no longer used`, NOTICE);
    } finally {
      unlockWorkers();
      abandonSwap(root);
      await rootLock.close();
    }
  };
}

/** The names in a directory that make up a layout. */
function entriesOf(directory: string, kind: Source["kind"]): string[] {
  if (kind === "workers") return readdirSync(directory).filter((name) => /^worker-\d+$/.test(name));
  return kind === "single" ? storeFiles(directory) : [];
}

const retire = (directory: string, kind: Source["kind"], backup: string): Rename[] =>
  entriesOf(directory, kind).map((name) => [join(directory, name), join(directory, backup, name)]);

/** The masters among the workers. */
function partsOf(path: string, workers: readonly WorkerDirectory[], stores: ReadonlyMap<number, Store>): Part[] {
  const refusal = (why: string) => new UsageError(`cannot convert ${path}: ${why}. Nothing was changed`);
  const members = workers.map(({ number, nodes = "" }) => {
    const known = parseNodes(nodes);
    const node = known.find(isMyself);
    if (!node) throw refusal(`worker-${number}/nodes.conf is missing or invalid`);
    return { node, known, store: stores.get(number) };
  });
  const ids = new Set(members.map(({ node }) => node.id));
  const stranger = members.flatMap(({ known }) => known).find(({ id, slots }) => slots.length > 0 && !ids.has(id));
  if (stranger)
    throw refusal(
      `node ${stranger.id} owns slots, but has no directory there. Start the cluster as before, and use cachelet export and cachelet import`,
    );
  const owners = slotOwners(members);
  return members.flatMap(({ node, store }): Part[] => {
    if (!store || node.flags.includes("slave")) return [];
    const claim: Claim = (slot) => {
      const owner = owners[slot]?.node;
      return owner === node ? "owns" : !owner || node.importing.includes(slot) ? "imports" : "obsolete";
    };
    return [{ store, claim }];
  });
}

/** Writes the stores of the new layout, and the nodes.conf of each master. Returns the number of keys. */
async function writeLayout(staging: string, path: string, parts: readonly Part[], startup: Startup): Promise<number> {
  const { module, settings, say } = startup;
  const { workers, replicas } = settings;
  const ranges = slotRanges(Math.floor(workers / (replicas + 1)) || 1);
  const directoryOf = (index: number) => (workers > 0 ? join(staging, `worker-${index + 1}`) : staging);
  const targets: Cachelet[] = [];
  try {
    for (const index of ranges.keys()) {
      const storage = files(workers > 0 ? join(directoryOf(index), "data") : staging);
      targets.push(openWith(module, { storage, config: MANUAL }));
    }
    let obsolete = 0;
    for (const part of parts) {
      const db = await load(path, part, startup);
      try {
        const libraries = librariesIn(db);
        if (libraries) for (const target of targets) target.call(...restoreLibraries(libraries, true));
        for await (const items of fromDatabase(db, undefined, BUFFERED)) {
          const batches = targets.map((): Item[] => []);
          for (const item of items) {
            if (item.db !== 0) throw new UsageError(otherDatabase(path, item.db));
            const slot = keySlot(item.key);
            const [index, claim] = [ranges.findIndex(([, last]) => slot <= last), part.claim(slot)];
            if (claim === "obsolete") obsolete++;
            else if (claim === "owns" || !targets[index]!.call("EXISTS", item.key)) batches[index]!.push(item);
          }
          for (const [index, batch] of batches.entries()) await toDatabase(targets[index]!, batch);
        }
      } finally {
        db.instance.close();
      }
    }
    if (obsolete > 0) say(`Skipped ${obsolete} keys in slots that had moved to another worker`, WARNING);
    for (const [index, target] of targets.entries()) {
      await save(target).catch((error: Error) => {
        throw new UsageError(`cannot convert ${path}: ${error.message}. Nothing was changed`);
      });
      if (workers > 0) replaceFile(join(directoryOf(index), "nodes.conf"), encode(nodesFile(ranges, index)));
    }
    flushDirectory(staging);
    return targets.reduce((sum, target) => sum + target.instance.stats().keys, 0);
  } finally {
    for (const target of targets) await target.close();
  }
}

const otherDatabase = (path: string, db: number): string =>
  `cannot convert ${path}: it has keys in database ${db}, and a cluster has only database 0. Nothing was changed. Start without --workers, or choose another --dir`;

/** A master that knows only itself. The workers meet when they start. */
function nodesFile(ranges: readonly [number, number][], index: number): string {
  const node = `${randomBytes(20).toString("hex")} :0@0 myself,master - 0 0 ${index + 1} connected`;
  return `${node} ${ranges[index]!.join("-")}\nvars currentEpoch ${ranges.length} lastVoteEpoch 0\n`;
}

/** Reads a part into memory, without writing to it. */
async function load(path: string, { store }: Part, { module, parameter, settings, say }: Startup): Promise<Cachelet> {
  const databases = Math.max(DATABASES, Number(settings.given["databases"]) || 0);
  const db = new Cachelet(new Instance(module, { databases }));
  if (!store) {
    const endImport = await loadRedisFile(db, path, settings.storage, parameter, say);
    endImport();
  } else {
    const { instance } = db;
    instance.door.expectStore();
    const storage = { description: store.description, open: () => store };
    await openStore(instance, storage, { recover: settings.recover, config: MANUAL });
    for (const what of db.recovered!.lost) say(`lost: ${what}`, WARNING);
    instance.persistence!.abandon();
    instance.persistence = undefined;
  }
  return db;
}
