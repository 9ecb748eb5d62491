// A live database that is only read: a server, a cluster or a REST API, with whatever commands it allows.
import { ReplyError } from "../../../errors/index.js";
import { scanKeys, type ScanOptions } from "../../../redis-files/dump.js";
import { withoutKeyLocking } from "../../../http/key-locking.js";
import { type Item, type Libraries, TransferError } from "../../../redis-files/items.js";
import { scanMatching } from "../../../redis-files/match.js";
import { placeText } from "../../client/wire.js";
import type { Options } from "../arguments.js";
import { Cluster } from "../cluster.js";
import { Connection } from "../connection.js";
import { KeyIndex } from "../key-index.js";
import { warn, watchKeys } from "../report.js";
import type { SourceAddress } from "./address.js";
import { LimitedRunner } from "./limits.js";
import { Omissions } from "./omissions.js";
import { SourceReader } from "./reader.js";
import { RestRunner } from "./rest.js";
import { Scratch } from "./scratch.js";
import { findDatabases, findLibraries, isClusterNode, readInfo, servesOneNode } from "./survey.js";

/** A short `--wait` must not make an ordinary round trip fail. */
const MIN_TIMEOUT_MS = 5_000;

type Endpoint = Connection | RestRunner;

/** The masters of a source. Without `cluster`, there is one. */
interface Topology {
  masters: Endpoint[];
  cluster?: Cluster;
}

export class LiveSource {
  readonly name: string;
  /** Complete once {@link keys} has ended. */
  readonly libraries: Libraries = new Map();
  readonly #address: SourceAddress;
  readonly #options: Options;
  readonly #omissions: Omissions;
  readonly #runners = new Map<Endpoint, LimitedRunner>();
  /** Everything to close after the last key. */
  readonly #opened: { close(): void | Promise<void> }[] = [];
  #count = 0;

  constructor(address: SourceAddress, options: Options) {
    this.name = address.kind === "rest" ? address.url.host : placeText(address.connection);
    this.#address = address;
    this.#options = options;
    this.#omissions = new Omissions(options.skipUnsupported);
  }

  get isIncomplete(): boolean {
    return this.#omissions.count > 0;
  }

  /** Connects, and yields each key once, in Cachelet's own encoding. */
  async *keys(): AsyncGenerator<Item[]> {
    try {
      const { masters, cluster } = await this.#connect();
      const { databases, total } = await this.#survey(masters);
      const { match } = this.#options;
      const seen = this.#own(new KeyIndex());
      const scratch = this.#own(await Scratch.open());
      this.#checkLibraries(scratch);
      const scan = (master: Endpoint, options: ScanOptions) => {
        const runner = this.#runnerOf(master);
        const reader = new SourceReader(runner, { scratch, seen, omissions: this.#omissions, skips: options.skips });
        const listing = match === undefined ? {} : { pages: (db: number) => scanMatching(runner, db, match) };
        return scanKeys(runner, { ...options, ...listing, databases, reader });
      };
      const batches = cluster ? cluster.keys(seen, scan) : scan(masters[0]!, { seen });
      for await (const items of watchKeys(
        batches,
        `reading ${this.name}`,
        match === undefined ? total : 0,
        this.#options,
      )) {
        this.#count += items.length;
        yield items;
      }
    } catch (error) {
      throw this.#explain(error);
    } finally {
      for (const resource of this.#opened.splice(0)) await resource.close();
    }
  }

  /** Prints the result of {@link keys}. */
  summarize(): void {
    const { vanished, count } = this.#omissions;
    warn(`read ${this.#count} keys from ${this.name}. This is not a snapshot: writes during the copy may be missing`);
    if (vanished > 0) warn(`${vanished} keys expired or were deleted during the copy`);
    if (count > 0) warn(`the copy is incomplete: see the ${count} ${count === 1 ? "item" : "items"} named above`);
  }

  #own<T extends { close(): void | Promise<void> }>(resource: T): T {
    this.#opened.push(resource);
    return resource;
  }

  #runnerOf(endpoint: Endpoint): LimitedRunner {
    const runner = this.#runners.get(endpoint) ?? new LimitedRunner(endpoint, this.#options.waitMs);
    this.#runners.set(endpoint, runner);
    return runner;
  }

  async #connect(): Promise<Topology> {
    const address = this.#address;
    const { waitMs } = this.#options;
    const timeoutMs = Math.max(waitMs, MIN_TIMEOUT_MS);
    if (address.kind === "rest") {
      const api = new RestRunner(address.url, address.token, timeoutMs);
      if (await servesOneNode(this.#runnerOf(api)))
        this.#omitOtherMasters("its REST API serves one node. Use redis://");
      return { masters: [api] };
    }
    const options = { ...address.connection, timeoutMs, skipsPing: true };
    const seed = await Connection.open(options).catch((error: Error) => {
      const { message } = (error.cause as Error | undefined) ?? error;
      throw new TransferError(`cannot connect to the source ${this.name}: ${message}`);
    });
    const runner = this.#runnerOf(this.#own(seed));
    if (!(await isClusterNode(runner, await readInfo(runner)))) return { masters: [seed] };
    const [nodes] = await runner.run(0, [["CLUSTER", "NODES"]]);
    if (nodes instanceof ReplyError) {
      this.#omitOtherMasters(nodes.message);
      return { masters: [seed] };
    }
    const cluster = this.#own(new Cluster(seed, options, waitMs));
    return { masters: await cluster.masters(), cluster };
  }

  #omitOtherMasters(reason: string): void {
    this.#omissions.add(`the keys of any other masters in the cluster of ${this.name}`, reason);
  }

  async #survey(masters: readonly Endpoint[]): Promise<{ databases: number[]; total: number }> {
    const only = this.#address.kind === "resp" ? this.#address.database : undefined;
    const databases = new Set<number>();
    let total = 0;
    for (const master of masters) {
      const runner = this.#runnerOf(master);
      const info = await readInfo(runner);
      for (const [db, keys] of await findDatabases(runner, info, only, this.#omissions)) {
        databases.add(db);
        total += keys;
      }
      this.#omissions.checkReplication(master.name, info, total);
      if (this.#options.match === undefined) await findLibraries(runner, info, this.libraries, this.#omissions);
    }
    return { databases: [...databases], total };
  }

  /** One library that Cachelet cannot load would make the whole file unusable. */
  #checkLibraries(scratch: Scratch): void {
    for (const [name, code] of this.libraries) {
      let reply = scratch.attempt("FUNCTION", "LOAD", code);
      if (reply instanceof ReplyError) {
        const converted = withoutKeyLocking(code);
        this.libraries.set(name, converted);
        reply = scratch.attempt("FUNCTION", "LOAD", converted);
      }
      if (!(reply instanceof ReplyError)) continue;
      this.#omissions.add(`function library ${JSON.stringify(name)}`, reply.message);
      this.libraries.delete(name);
    }
  }

  #explain(error: unknown): unknown {
    if (!(error instanceof TransferError) || !error.message.startsWith("SCAN: ")) return error;
    const advice = this.#address.kind === "rest" ? ". A read-only Upstash token cannot run SCAN" : "";
    return new TransferError(`cannot list the keys of ${this.name}: ${error.message}${advice}`);
  }
}
