// `cachelet import`: loads a Redis data file or a live database into a server, a cluster or a data directory.
//
// The whole input is read and verified before anything is written, so a corrupt file or a failing source leaves the
// target unchanged.
import type { Cachelet } from "../../client/client.js";
import { keySlot } from "../../client/scatter.js";
import { isCachelet, totalKeys } from "../../redis-files/dump.js";
import { type Item, TransferError } from "../../redis-files/items.js";
import { countMissing, mayEvict, Sender } from "../../redis-files/send.js";
import { usage } from "../client/connection.js";
import type { Options } from "./arguments.js";
import type { Connection } from "./connection.js";
import { type Contents, loadInto, verify } from "./contents.js";
import { BUFFERED, databasesIn, hasKey, restoreLibraries, save, toDatabase } from "./copy.js";
import { clusterIn, openForImport, type StoppedCluster, type StoppedWorker } from "./directory.js";
import { Input } from "./input.js";
import { warn, watchKeys } from "./report.js";
import { redact } from "./secrets.js";
import { connectServer, type Server } from "./server.js";
import { openStagingFor } from "./staging.js";

const DEFAULT_DATABASES = 16;

/** Returns the exit code. */
export async function runImport(options: Options): Promise<number> {
  const { storage } = options;
  const input = new Input(options);
  const opened: Cachelet[] = [];
  const job: Job = {
    options,
    input,
    opened: (db) => (opened.push(db), db),
    async read() {
      const staging = await openStagingFor(await input.files());
      job.opened(staging.db);
      return verify(input, staging, options);
    },
  };
  try {
    if (!storage) return (await importIntoServer(job)) && !input.isIncomplete ? 0 : 1;
    const cluster = clusterIn(storage, options.layout);
    const keys = await (cluster ? importIntoWorkers(cluster, job) : importIntoStore(job));
    process.stdout.write(`${redact(storage)} holds ${keys} keys\n`);
    return input.isIncomplete ? 1 : 0;
  } finally {
    input.close();
    for (const db of opened) await db.close();
  }
}

interface Job {
  options: Options;
  input: Input;
  /** Registers a database to be closed at the end. */
  opened(db: Cachelet): Cachelet;
  /** Reads and verifies the input. */
  read(): Promise<Contents>;
}

const keysIn = (db: Cachelet): number => db.instance.stats().keys;

function checkEmpty(name: string, keys: number, { replace, match }: Options): void {
  if (keys > 0 && !replace && match === undefined)
    usage(
      `${name} holds ${keys} keys. Import into an empty database, or use --replace to overwrite keys with the same name`,
    );
}

const keepsExisting = ({ match, replace }: Options): boolean => match !== undefined && !replace;

function warnExisting(count: number): void {
  if (count > 0) warn(`${count} matching keys exist already and were not changed. Use --replace to overwrite them`);
}

/** Yields the keys to write to a data directory. `ownerOf` returns the database that decides whether a key exists. */
async function* keysToWrite(
  file: Contents,
  batches: AsyncIterable<Item[]>,
  options: Options,
  ownerOf: (item: Item) => Cachelet,
): AsyncGenerator<Item[]> {
  let existing = 0;
  for await (const items of watchKeys(batches, `into ${options.storage}`, file.keys, options)) {
    const wanted = keepsExisting(options) ? items.filter((item) => !hasKey(ownerOf(item), item)) : items;
    existing += items.length - wanted.length;
    yield wanted;
  }
  warnExisting(existing);
}

function loadLibraries({ libraryDump }: Contents, to: Cachelet): void {
  if (libraryDump) to.call(...restoreLibraries(libraryDump, true));
}

/** Returns the number of keys in the store. */
async function importIntoStore({ options, input, opened, read }: Job): Promise<number> {
  const { storage } = options;
  const db = opened(await openForImport(storage, true));
  checkEmpty(storage, keysIn(db), options);
  if (keysIn(db) === 0 && options.match === undefined) await loadInto(db, input, options);
  else {
    const file = await read();
    for await (const items of keysToWrite(file, file.batches(), options, () => db)) await toDatabase(db, items);
    loadLibraries(file, db);
  }
  await save(db);
  const needed = Math.max(0, ...databasesIn(db)) + 1;
  if (needed > DEFAULT_DATABASES)
    warn(`the data uses ${needed} databases. Start the server with --databases ${needed}`);
  return keysIn(db);
}

/** Returns the number of keys on the masters. Replicas get their master's keys, or a partial resync would miss them. */
async function importIntoWorkers({ workers, owners }: StoppedCluster, { options, opened, read }: Job): Promise<number> {
  const { storage } = options;
  const [open] = workers.flatMap(({ node }) => [...node.migrating, ...node.importing]);
  if (open !== undefined)
    usage(`slot ${open} of ${storage} is being migrated. Start the server and run redis-cli --cluster fix`);
  const targets: { worker: StoppedWorker; db: Cachelet }[] = [];
  for (const worker of workers) targets.push({ worker, db: opened(await openForImport(worker.store, false)) });
  const masters = targets.filter(({ worker }) => owners.includes(worker));
  const countKeys = () => masters.reduce((sum, { db }) => sum + keysIn(db), 0);
  checkEmpty(storage, countKeys(), options);
  const file = await read();
  const other = file.databases.find((index) => index !== 0);
  if (other !== undefined)
    usage(`the ${options.source ? "source" : "file"} has keys in database ${other}, but a cluster has only database 0`);

  const ownerOf = ({ key }: Item) => masters.find(({ worker }) => worker === owners[keySlot(key)])!.db;
  for await (const items of keysToWrite(file, file.batches(BUFFERED), options, ownerOf)) {
    const ownerIds = items.map(({ key }) => owners[keySlot(key)]!.node.id);
    for (const { worker, db } of targets)
      await toDatabase(
        db,
        items.filter((_, at) => ownerIds[at] === worker.node.id || ownerIds[at] === worker.node.master),
      );
  }
  for (const { db } of targets) loadLibraries(file, db);
  for (const { worker, db } of targets) {
    try {
      await save(db);
    } catch (error) {
      const advice = "Other workers may already have their keys. Fix the problem, then import again with --replace";
      throw new TransferError(`cannot save ${worker.store}: ${(error as Error).message}. ${advice}`);
    }
  }
  return countKeys();
}

/** Connects, and checks that the server may be written to. */
async function connectTarget(options: Options): Promise<Server> {
  const server = await connectServer(options, options.waitMs);
  try {
    checkEmpty(server.name, await totalKeys(await server.masters()), options);
    return server;
  } catch (error) {
    server.close();
    throw error;
  }
}

/** Returns false if the server has rejected anything. */
async function importIntoServer({ options, input, read }: Job): Promise<boolean> {
  if (options.source) {
    // An unusable target must not cost the source's quota, and a connection might not survive the wait for the source.
    (await connectTarget(options)).close();
    await input.files();
  }
  const server = await connectTarget(options);
  try {
    const masters = await server.masters();
    const file = await read();
    // A server that lacks one of the databases fails here, before it gets any key.
    for (const index of file.databases) for (const master of masters) await master.run(index, []);
    const sender = new Sender(server, {
      replace: options.replace,
      keepsExisting: keepsExisting(options),
      splitsKeys: await isCachelet(masters[0]!),
    });
    try {
      await sender.sendKeys(watchKeys(file.batches(), `into ${server.name}`, file.keys, options), file.staging);
      await sender.sendLibraries(file.libraries);
    } catch (error) {
      const state = `${server.name} confirmed ${sender.keys} of ${file.keys} keys`;
      throw new TransferError(`${(error as Error).message}: ${state}. Keys in transit may also have been imported`);
    }
    const { keys: imported, existing, rejected, rejections } = sender;
    warnExisting(existing);
    for (const { subject, error } of rejections) warn(`${subject}: ${error.message}`);
    if (rejected > rejections.length) warn(`and ${rejected - rejections.length} more`);
    // A WebSocket target is usually a Durable Object, which has no data directory.
    if (!options.webSocket && rejections.some(({ error }) => error.code === "OOM"))
      warn("an import into the directory of a stopped server, with --storage, needs less of its memory");
    if (rejected === 0) await checkNotEvicted(server, masters, file, existing);
    process.stdout.write(
      `${imported} keys imported into ${server.name}${rejected > 0 ? `, ${rejected} rejected` : ""}\n`,
    );
    return rejected === 0;
  } finally {
    server.close();
  }
}

/** `existing` keys have stayed with their own TTLs, and may have expired since. */
async function checkNotEvicted(
  server: Server,
  masters: readonly Connection[],
  file: Contents,
  existing: number,
): Promise<void> {
  if (!(await mayEvict(masters))) return;
  const missing = (await countMissing(server, file.batches())) - existing;
  if (missing > 0)
    throw new TransferError(
      `${server.name} has already evicted or deleted ${missing} of the imported keys. Raise maxmemory, then import again with --replace`,
    );
}
