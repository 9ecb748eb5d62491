// Reads and writes all masters of a Redis Cluster, including while slots move.
import { isIP } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { keySlot, keysOf, Scatter } from "../../client/scatter.js";
import { ReplyError } from "../../errors/index.js";
import { type KeySet, type ScanOptions, SeenKeys } from "../../redis-files/dump.js";
import { ask, type Item, textOf, TransferError } from "../../redis-files/items.js";
import type { Arg, Reply } from "../../resp/codec.js";
import { Connection, type ConnectionOptions } from "./connection.js";
import { isMyself, type NodeInfo, parseNodes, slotOwners } from "./nodes.js";
import { scanSpilling } from "./temporary-values.js";

const POLL_INTERVAL_MS = 250;

/** A key may be redirected twice in a row during a normal migration. After that, retries pause. */
const IMMEDIATE_RETRIES = 2;

const REDIRECTS = ["MOVED", "ASK", "TRYAGAIN"];

/** Reads the keys of one master. */
type Scan = (master: Connection, options: ScanOptions) => AsyncGenerator<Item[]>;

interface Master {
  node: NodeInfo;
  connection: Connection;
}

interface Topology {
  /** The masters that have slots, as each describes itself. */
  masters: Master[];
  /** Changes whenever a slot changes its owner, even if it then moves back: the new owner raises its epoch. */
  version: string;
  /** Why keys may be moving. */
  problem: string | undefined;
}

const viewOf = async (connection: Connection): Promise<NodeInfo[]> =>
  parseNodes(textOf(await ask(connection, 0, "CLUSTER", "NODES")));

export class Cluster {
  readonly #seed: Connection;
  readonly #options: ConnectionOptions;
  readonly #waitMs: number;
  /** By address. */
  readonly #connections = new Map<string, Connection>();
  #owners: (Connection | undefined)[] | undefined;

  /** `waitMs` is how long to wait for a migration or a failover. */
  constructor(seed: Connection, options: ConnectionOptions, waitMs: number) {
    this.#seed = seed;
    this.#options = options;
    this.#waitMs = waitMs;
  }

  get name(): string {
    return `the cluster at ${this.#seed.name}`;
  }

  /** Includes healthy masters without slots, which need the function libraries before they get any. */
  async masters(): Promise<Connection[]> {
    const isUsable = ({ flags, slots }: NodeInfo) =>
      slots.length > 0 || flags.every((flag) => ["myself", "master", "nofailover"].includes(flag));
    const masters: Connection[] = [];
    for (const { node, connection } of await this.#connectAll(isUsable)) {
      // The seed node may not have heard yet that an empty master has become a replica.
      if (node.slots.length > 0 || (await viewOf(connection)).find(isMyself)!.flags.includes("master"))
        masters.push(connection);
    }
    return masters;
  }

  /**
   * Yields every key once. A key that moves to a master that has already been scanned would be missed, so passes are
   * repeated until no slot moves during one. Later passes only fetch the keys that are still missing.
   */
  async *keys(seen: KeySet = new SeenKeys(), scan: Scan = scanSpilling): AsyncGenerator<Item[]> {
    let deadline: number | undefined;
    for (let before = await this.#observe(); ;) {
      let { problem } = before;
      if (problem === undefined) problem = yield* this.#pass(before, seen, scan);
      else await sleep(POLL_INTERVAL_MS);
      const after = await this.#observe();
      problem ??= after.problem ?? (after.version === before.version ? undefined : "slots have moved");
      if (problem === undefined) return;
      deadline ??= Date.now() + this.#waitMs;
      if (Date.now() >= deadline)
        throw new TransferError(
          `cannot export every key of ${this.name}, because ${problem}. Try again after resharding, raise --wait, ` +
            "or repair an interrupted migration with redis-cli --cluster fix",
        );
      before = after;
    }
  }

  /** Returns the problem if a key had to be skipped. */
  async *#pass({ masters }: Topology, seen: KeySet, scan: Scan): AsyncGenerator<Item[], string | undefined> {
    const owners = slotOwners(masters);
    let problem: string | undefined;
    const skips = ({ code }: ReplyError) => {
      if (REDIRECTS.includes(code)) problem = "slots have moved";
      return REDIRECTS.includes(code);
    };
    // A master may hold incomplete copies of keys in slots that it does not own.
    for (const master of masters)
      yield* scan(master.connection, { seen, skips, accepts: (key) => owners[keySlot(key)] === master });
    return problem;
  }

  async #observe(): Promise<Topology> {
    const masters = await this.#connectAll(({ slots }) => slots.length > 0);
    if (masters.length === 0) throw new TransferError(`${this.name} has no slots assigned`);
    let problem: string | undefined;
    for (const master of masters) {
      const { name } = master.connection;
      const own = (await viewOf(master.connection)).find(isMyself)!;
      const [open] = [...own.migrating, ...own.importing];
      if (open !== undefined) problem ??= `slot ${open} is being migrated at ${name}`;
      if (own.id !== master.node.id || String(own.slots) !== String(master.node.slots))
        problem ??= `${name} and ${this.#seed.name} disagree about their slots`;
      master.node = own;
    }
    const versions = masters.map(({ node }) => `${node.id} ${node.epoch} ${node.slots}`);
    return { masters, version: versions.sort().join(), problem };
  }

  /**
   * Runs commands that have a key, each at the master that serves it. The client core's router would give up after 16
   * immediate redirects and knows no ASK, so redirects are followed here, for as long as a migration may take.
   */
  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    const owners = (this.#owners ??= slotOwners(await this.#connectAll(({ slots }) => slots.length > 0)).map(
      (master) => master?.connection,
    ));
    const scatter = new Scatter<Connection>({
      owner: (slot) => owners[slot] ?? this.#seed,
      all: () => [this.#seed],
      send: (node, batch) => node.run(db, batch as Arg[][]),
    });
    const requests = commands.map((args): Request => ({ args, key: args[keysOf(args)[0]!]!, reply: null }));
    const deadline = Date.now() + this.#waitMs;
    for (let pending = requests, retries = 0; ; retries++) {
      await sendAll(db, pending, scatter);
      checkOrder(pending);
      pending = pending.filter(mustRetry);
      if (pending.length === 0) return requests.map(({ reply }) => reply);
      if (retries >= IMMEDIATE_RETRIES) {
        if (Date.now() >= deadline) throw new TransferError((pending[0]!.reply as ReplyError).message);
        await sleep(POLL_INTERVAL_MS);
      }
      for (const request of pending) {
        const [, kind, host, port] = /^(MOVED|ASK) \d+ (.*):(\d+)$/.exec((request.reply as ReplyError).message) ?? [];
        const target = kind ? await this.#connect(host!, Number(port)) : undefined;
        if (kind === "MOVED") owners[keySlot(request.key)] = target;
        request.asked = kind === "ASK" ? target : undefined;
      }
    }
  }

  /** Connects to the masters that `isWanted` selects from the seed node's view. */
  async #connectAll(isWanted: (node: NodeInfo) => boolean): Promise<Master[]> {
    const masters: Master[] = [];
    for (const node of await viewOf(this.#seed)) {
      if (!node.flags.includes("master") || !isWanted(node)) continue;
      const connection = isMyself(node) ? this.#seed : await this.#connect(node.ip, node.port, node.hostname);
      masters.push({ node, connection });
    }
    return masters;
  }

  async #connect(announced: string, port: number, hostname = ""): Promise<Connection> {
    const { socket: _, tls, ...options } = this.#options;
    const host = announced === "" || announced === "?" ? options.host : announced;
    const address = `${host}:${port}`;
    const known = this.#connections.get(address);
    if (known) return known;
    // Nodes announce IP addresses, but certificates usually name hosts.
    const servername = [hostname, host, options.host].find((name) => name !== "" && !isIP(name));
    const secure = tls && { tls: { ...(servername && { servername }), ...tls } };
    const connection = await Connection.open({ ...options, host, port, ...secure }).catch((error: Error) => {
      const why = (error.cause as Error | undefined)?.message ?? error.message;
      throw new TransferError(`cannot use master ${address} of ${this.name}: ${why}`);
    });
    this.#connections.set(address, connection);
    return connection;
  }

  close(): void {
    for (const connection of [this.#seed, ...this.#connections.values()]) connection.close();
  }
}

interface Request {
  readonly args: Arg[];
  readonly key: Arg;
  /** The node that an ASK redirect named. */
  asked?: Connection | undefined;
  reply: Reply;
}

const mustRetry = ({ reply }: Request): boolean =>
  reply instanceof ReplyError && [...REDIRECTS, "CLUSTERDOWN"].includes(reply.code);

/** Throws if a retry would run a command after a later one on the same key, which could reorder a list. */
function checkOrder(requests: readonly Request[]): void {
  const refused = new Map<Arg, ReplyError>();
  for (const request of requests) {
    if (mustRetry(request)) refused.set(request.key, request.reply as ReplyError);
    else if (refused.has(request.key)) throw new TransferError(refused.get(request.key)!.message);
  }
}

/** Sends each request to its slot's owner, or where an ASK redirect said, and stores the replies in the requests. */
async function sendAll(db: number, requests: readonly Request[], scatter: Scatter<Connection>): Promise<void> {
  const routed = requests.filter(({ asked }) => !asked);
  const commands = routed.map(({ args }) => args);
  const sending = [
    scatter.run(commands, true).then((replies) => routed.forEach((one, at) => (one.reply = replies[at]!))),
  ];
  for (const one of requests)
    if (one.asked)
      sending.push(one.asked.run(db, [["ASKING"], one.args]).then(([, reply]) => void (one.reply = reply!)));
  await Promise.all(sending);
}
