// `cachelet export`: writes the data of a server, a cluster or a data directory as an RDB or append-only file.
import { existsSync, realpathSync } from "node:fs";
import type { Cachelet } from "../../client/client.js";
import { keySlot } from "../../client/scatter.js";
import { infoOf, SeenKeys, totalKeys } from "../../redis-files/dump.js";
import { type Batches, type Item, type Libraries, TransferError } from "../../redis-files/items.js";
import { exportRdb } from "../../redis-files/index.js";
import { toRdb } from "../../redis-files/writer.js";
import { usage } from "../client/connection.js";
import type { Options } from "./arguments.js";
import { Connection } from "./connection.js";
import { BUFFERED, fromDatabase, listLibraries, toLog } from "./copy.js";
import { clusterIn, openForExport, type StoppedCluster, watchUnused } from "./directory.js";
import { layoutOf } from "./layout.js";
import { checkDestination, writeOutput } from "./output.js";
import { watchBytes, watchKeys } from "./report.js";
import { redact } from "./secrets.js";
import { serverAt } from "./server.js";
import type { SourceAddress } from "./source/address.js";
import { Omissions } from "./source/omissions.js";
import { findLibraries, isRestricted, readInfo } from "./source/survey.js";
import { LiveSource } from "./source/source.js";

interface Written {
  keys: number;
  bytes: number;
  isIncomplete?: boolean;
}

/** An export that lacks something must not replace a complete backup. */
const INCOMPLETE_SUFFIX = ".incomplete";

/** Returns the exit code. */
export async function runExport(options: Options): Promise<number> {
  const { path } = options;
  checkDestination(path);
  const { keys, bytes, isIncomplete } = await exportAny(options);
  const file = isIncomplete ? (existsSync(path) ? realpathSync(path) : path) + INCOMPLETE_SUFFIX : path;
  const [out, name] = path === "-" ? [process.stderr, "standard output"] : [process.stdout, file];
  out.write(`${redact(name)}: ${keys} keys, ${bytes} bytes\n`);
  return isIncomplete ? 1 : 0;
}

function exportAny(options: Options): Promise<Written> {
  if (options.source) return exportSource(options.source, options);
  return options.storage ? exportDirectory(options) : exportServer(options);
}

async function writeKeys(
  batches: Batches,
  libraries: Libraries,
  { path, aof }: Options,
  divert?: () => string,
): Promise<Written> {
  let keys = 0;
  async function* counted() {
    for await (const items of batches) {
      keys += items.length;
      yield items;
    }
  }
  const bytes = await writeOutput(path, (aof ? toLog : toRdb)(counted(), libraries), divert);
  return { keys, bytes };
}

async function exportSource(address: SourceAddress, options: Options): Promise<Written> {
  const source = new LiveSource(address, options);
  const divert = () => (source.isIncomplete ? INCOMPLETE_SUFFIX : "");
  const written = await writeKeys(source.keys(), source.libraries, options, divert);
  source.summarize();
  return { ...written, isIncomplete: source.isIncomplete };
}

async function exportServer(options: Options): Promise<Written> {
  const connection = await Connection.open(options).catch((error: Error) => {
    const { webSocket } = options;
    if (webSocket && (webSocket.hostname.endsWith(".upstash.io") || error.message.endsWith("HTTP 400")))
      error.message += ". To export from a REST API, run cachelet export SOURCE_URL FILE";
    throw error;
  });
  if (!options.webSocket && (await isRestricted(connection))) {
    connection.close();
    return exportSource({ kind: "resp", connection: options, database: undefined }, options);
  }
  const server = await serverAt(connection, options, options.waitMs);
  try {
    const masters = await server.masters();
    const total = await totalKeys(masters);
    const omissions = new Omissions(false);
    for (const master of masters) omissions.checkReplication(master.name, await infoOf(master, "replication"), total);
    const libraries: Libraries = new Map();
    for (const master of masters) await findLibraries(master, await readInfo(master), libraries, omissions);
    const isIncomplete = omissions.count > 0;
    const batches = watchKeys(server.keys(), `writing ${options.path}`, total, options);
    const written = await writeKeys(batches, libraries, options, () => (isIncomplete ? INCOMPLETE_SUFFIX : ""));
    return { ...written, isIncomplete };
  } finally {
    server.close();
  }
}

function noData(directory: string): never {
  usage(`${directory} contains no Cachelet data. Specify the directory that was passed to cachelet serve --storage`);
}

/** A store has a manifest before anything has been saved or logged. */
const hasSavedData = ({ recovered }: Cachelet): boolean => recovered!.found || recovered!.effects > 0;

async function exportDirectory(options: Options): Promise<Written> {
  const { storage, path } = options;
  if (!existsSync(storage)) usage(`${storage} does not exist`);
  const cluster = clusterIn(storage, options.layout);
  if (!(cluster ? cluster.workers.some(({ hasStore }) => hasStore) : layoutOf(storage).hasStore)) noData(storage);
  if (cluster) {
    const libraries: Libraries = new Map();
    return writeKeys(keysOfWorkers(cluster, libraries, options), libraries, options);
  }
  const checkUnchanged = watchUnused(storage);
  const db = await openForExport(storage);
  try {
    checkUnchanged();
    if (!hasSavedData(db)) noData(storage);
    const { keys } = db.instance.stats();
    const label = `writing ${path}`;
    if (options.aof)
      return await writeKeys(watchKeys(fromDatabase(db), label, keys, options), listLibraries(db), options);
    return { keys, bytes: await writeOutput(path, watchBytes(exportRdb(db), label, 0, options)) };
  } finally {
    await db.close();
  }
}

/** Loads one master at a time, and adds its function libraries to `libraries`. */
async function* keysOfWorkers(cluster: StoppedCluster, libraries: Libraries, options: Options): AsyncGenerator<Item[]> {
  const { workers, owners } = cluster;
  const masters = workers.filter((worker) => owners.includes(worker) || worker.node.importing.length > 0);
  for (const { store } of masters) if (!existsSync(store)) throw new TransferError(`${store} is missing`);
  const checks = masters.map(({ store }) => watchUnused(store));
  // An interrupted migration leaves a slot's keys on two masters. If both have a key, the owner's copy is current, so
  // the other copies wait until all owners have been read.
  const openSlots = new Set(masters.flatMap(({ node }) => node.importing));
  const seen = new SeenKeys();
  const migrated: Item[][] = [];
  let hasData = false;
  for (const worker of masters) {
    const db = await openForExport(worker.store);
    try {
      hasData ||= hasSavedData(db);
      listLibraries(db, libraries);
      const total = db.instance.stats().keys;
      const own = fromDatabase(db, (key) => owners[keySlot(key)] === worker);
      for await (const items of watchKeys(own, `reading worker-${worker.number}`, total, options)) {
        for (const { db, key } of items) if (openSlots.has(keySlot(key))) seen.add(db, key);
        yield items;
      }
      const { importing } = worker.node;
      if (importing.length > 0)
        for await (const items of fromDatabase(db, (key) => importing.includes(keySlot(key)), BUFFERED))
          migrated.push(items);
    } finally {
      await db.close();
    }
  }
  if (!hasData) noData(options.storage);
  for (const items of migrated) yield items.filter(({ db, key }) => seen.add(db, key));
  for (const checkUnchanged of checks) checkUnchanged();
}
