// The server's data directory. With `save ""`, a server creates and locks it only when it is first asked to.
import { readFileSync, statSync } from "node:fs";
import { join } from "node:path";
import type { Door } from "../../engine/door.js";
import { StorageError } from "../../errors/index.js";
import { MANIFEST_NAME } from "../../generated/numbers.js";
import type { Operation, Store, ValueStore } from "../../storage/adapter.js";
import { files } from "../../storage/files.js";
import { limits } from "../../storage/internal/file-limits.js";
import { isDatabaseObject } from "../../storage/internal/object-names.js";
import { type HostSettings, UsageError } from "../options.js";
import { storeFiles } from "../transfer/layout.js";
import { type Say, WARNING } from "./log.js";

/** Failed writes are retried every second, and logged less often. */
const LOG_INTERVAL_MS = 30_000;

/** Whether a directory holds a store that has completed a snapshot. A corrupt one counts, so that loading reports it. */
export function holdsData(directory: string, door: Door): boolean {
  const [first] = storeFiles(directory);
  if (first !== MANIFEST_NAME) return first !== undefined;
  const manifest = readFileSync(join(directory, MANIFEST_NAME));
  return !door.rarely((engine) => engine.is_blank_manifest(manifest));
}

/** Whether a directory holds a store that logs its writes. A corrupt one counts, because salvaging it may find a log. */
export function holdsLog(directory: string, door: Door): boolean {
  if (!holdsData(directory, door)) return false;
  if (storeFiles(directory)[0] !== MANIFEST_NAME) return true;
  const manifest = readFileSync(join(directory, MANIFEST_NAME));
  return !door.rarely((engine) => engine.is_snapshot_only_manifest(manifest));
}

/** The error of a server that cannot lock or write its data directory. */
export function unusableDirectory(cause: unknown, { asksForStorage }: HostSettings): UsageError {
  const withoutPersistence = asksForStorage ? 'replace the persistence options with --save ""' : 'pass --save ""';
  return new UsageError(
    `${(cause as Error).message}. Choose another directory with --dir or --storage, or ${withoutPersistence} to run without persistence`,
    { cause },
  );
}

/** Changes with every write to a store: a snapshot replaces the manifest, and anything else grows the log. */
const fingerprint = (directory: string): string =>
  storeFiles(directory)
    .map((name) => {
      const path = join(directory, name);
      return name === MANIFEST_NAME ? readFileSync(path, "hex") : `${name} ${statSync(path).size}`;
    })
    .join();

/** A directory of files that is empty to its reader until it is opened. */
export class ServerStore implements Store {
  readonly description: string;
  readonly limits = limits;
  readonly synchronous = true;
  readonly atomic = false;
  readonly appends = true;
  readonly logs = true;
  readonly eventual = false;
  readonly path: string;
  /** Why the directory must not be written to, if that is known at startup. */
  refusal = "";
  readonly #say: Say;
  readonly #onLocked: () => void;
  #files: Store | undefined;
  /** The fingerprint of the data that this server has loaded. */
  #loaded = "";
  /** When a failure was last logged. */
  #loggedAt = 0;

  readonly values: ValueStore = {
    put: (id, part, bytes) => this.#logged(() => this.#claim().values!.put(id, part, bytes)),
    get: (id, part) => this.#claim().values!.get(id, part),
    delete: (id) => this.#claim().values!.delete(id),
    list: (first, limit) => this.#claim().values!.list(first, limit),
    last: () => this.#files?.values!.last() ?? 0,
    size: () => this.#files?.values!.size!() ?? 0,
    sync: () => this.#logged(() => this.#files?.values!.sync()),
    clear: () => this.#files?.values!.clear(),
  };

  constructor(path: string, say: Say, onLocked: () => void) {
    this.#say = say;
    this.path = path;
    this.description = files(path).description;
    this.#onLocked = onLocked;
  }

  /** Creates and locks the directory, in order to load it. */
  open(takeOver: boolean): void {
    this.#files = files(this.path).open({ takeOver });
    this.#onLocked();
  }

  /** Unlocks the directory after loading it. {@link claim} succeeds as long as nobody else writes to it. */
  release(): void {
    if (!this.#files) return;
    this.#files.sync();
    this.#loaded = fingerprint(this.path);
    this.close();
  }

  /** Locks the directory for writing. Throws if that fails, or would replace data that this server has not loaded. */
  claim(): void {
    this.#logged(() => this.#claim());
  }

  #claim(): Store {
    if (this.#files) return this.#files;
    if (this.refusal) throw new StorageError(this.refusal);
    const opened = files(this.path).open();
    try {
      const found = fingerprint(this.path);
      // The engine writes only what has changed, so it cannot refill an emptied directory either.
      const why = found ? "holds data that this server did not load" : "was emptied after this server loaded it";
      if (found !== this.#loaded)
        throw new StorageError(`${this.description} ${why}. Use cachelet export to write this server's data to a file`);
      // An earlier server may have moved values out, and ended before its first snapshot.
      if (!found) opened.values!.clear();
    } catch (error) {
      void opened.close();
      throw error;
    }
    this.#onLocked();
    return (this.#files = opened);
  }

  /** Logs why `work` fails, because the replies to SAVE and to refused writes refer to the log. */
  #logged(work: () => unknown): void {
    try {
      work();
    } catch (error) {
      if (Math.abs(Date.now() - this.#loggedAt) >= LOG_INTERVAL_MS) {
        this.#loggedAt = Date.now();
        this.#say(`Cannot save: ${(error as Error).message}`, WARNING);
      }
      throw error;
    }
  }

  /** Deletes what an interrupted first snapshot has left. The manifest goes last, or the rest would look corrupt. */
  discardUnfinished(): void {
    const names = this.list("")
      .filter(isDatabaseObject)
      .sort((a, b) => Number(a === MANIFEST_NAME) - Number(b === MANIFEST_NAME));
    for (const name of names) this.write([{ kind: "delete", name }], true);
    this.values.clear();
  }

  get isLocked(): boolean {
    return this.#files !== undefined;
  }

  get flushing(): number {
    return this.#files?.flushing ?? 0;
  }

  get(name: string): Uint8Array | undefined {
    return this.#files?.get(name) as Uint8Array | undefined;
  }

  read(name: string, offset: number, target: Uint8Array): number | undefined {
    return this.#files?.read!(name, offset, target) as number | undefined;
  }

  list(prefix: string): string[] {
    return (this.#files?.list(prefix) as string[] | undefined) ?? [];
  }

  write(operations: readonly Operation[], durable: boolean): void {
    this.#logged(() => this.#claim().write(operations, durable));
  }

  rename(from: string, to: string): void {
    this.#logged(() => this.#claim().rename!(from, to));
  }

  sync(): void {
    this.#logged(() => this.#files?.sync());
  }

  close(): void {
    const opened = this.#files;
    this.#files = undefined;
    void opened?.close();
  }
}
