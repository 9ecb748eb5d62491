// The main thread of `cachelet serve --workers`, which runs each node of a cluster in a worker thread. It starts the
// workers, joins them, restarts those that die, and shuts them down. They reach each other by MessagePort
// (worker-links.ts), and listen on their bus ports for external nodes.
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { resolve } from "node:path";
import { Worker } from "node:worker_threads";
import type { Arg, Reply } from "../../resp/codec.js";
import { doublingDelay } from "../../timing/backoff.js";
import { sleep } from "../../timing/timers.js";
import { assemble, type ClusterNode, replicaToPromote, settled } from "./assemble.js";
import { onSignals } from "./ending.js";
import { type Options, optionsOf, UsageError } from "../options.js";
import { NOTICE, type Role, type Say, WARNING } from "./log.js";
import { type Call, closeChannel, type Siblings } from "./worker-links.js";
import { claimWorkersDirectory } from "./workers-directory.js";

/** The `workerData` of a worker thread. */
export interface Start {
  module: WebAssembly.Module;
  options: Options;
  /** Whether a previous thread, which has exited, held the lock of its store. */
  takeOver: boolean;
  /** The worker's index, from 0. */
  index: number;
  siblings: Siblings;
}

/** A message to a worker: a command, a signal, permission to listen, a connection request, or the exit of another worker. */
export type Order =
  { id: number; args: Arg[] } | { listen: true } | { signal: "SIGINT" | "SIGTERM" } | { call: Call } | { gone: number };

/** A message from a worker. `stays` means that its shutdown was aborted. */
export type Notice =
  | { say: string; level: number | undefined; role: Role }
  | { locked: true }
  | { loaded: true }
  | { ready: true }
  | { failed: string }
  | { stays: true }
  | { call: Call }
  | { id: number; reply: Reply }
  | { id: number; error: string };

/**
 * The backoff for a worker that keeps dying. The first restart is immediate, and later delays double up to the maximum.
 */
const FIRST_RESTART_DELAY_MS = 500;
const MAX_RESTART_DELAY_MS = 30_000;

/** A thread that has run for this long resets the backoff. */
const BACKOFF_RESET_MS = 60_000;

/** The interface from a node to the cluster that owns it. */
interface ClusterEvents {
  say: Say;
  siblings(): Siblings;
  loaded(node: WorkerNode): void;
  called(call: Call): void;
  stays(): void;
  ended(node: WorkerNode, code: number): void;
}

/** A cluster node. It outlives its threads. */
class WorkerNode implements ClusterNode {
  id = "";
  isCurrent = false;
  /** Whether it was sent a signal to shut down. */
  wasSignalled = false;
  #thread: Worker | undefined;
  #isReady = false;
  /** Whether its last thread had locked the data directory. The lock of another process must not be taken over. */
  #hasLock = false;
  #started = 0;
  #deaths = 0;
  #last = 0;
  readonly #asked = new Map<number, { done(reply: Reply): void; fail(error: Error): void }>();

  constructor(
    readonly index: number,
    readonly options: Options,
    readonly events: ClusterEvents,
  ) {}

  get name(): string {
    return `worker ${this.index + 1}`;
  }

  get port(): number {
    return Number(this.options.settings.port);
  }

  get bus(): number {
    return this.options.settings.clusterPort;
  }

  get isRunning(): boolean {
    return this.#thread !== undefined;
  }

  /** Starts a thread. Resolves when it is ready, and rejects with the reason if it exits before that. */
  async start(module: WebAssembly.Module): Promise<void> {
    const workerData: Start = {
      module,
      options: this.options,
      takeOver: this.#hasLock,
      index: this.index,
      siblings: this.events.siblings(),
    };
    const thread = new Worker(new URL("./worker.js", import.meta.url), { workerData });
    this.#thread = thread;
    this.#started = Date.now();
    this.wasSignalled = this.isCurrent = false;
    await new Promise<void>((done, fail) => {
      let why = "the worker exited";
      thread.on("message", (notice: Notice) => {
        if ("say" in notice) this.events.say(`${this.name}: ${notice.say}`, notice.level ?? NOTICE, notice.role);
        else if ("locked" in notice) this.#hasLock = true;
        else if ("loaded" in notice) this.events.loaded(this);
        else if ("failed" in notice) why = notice.failed;
        else if ("stays" in notice) this.events.stays();
        else if ("call" in notice) this.events.called(notice.call);
        else if ("ready" in notice) {
          this.#isReady = true;
          done();
        } else {
          const asked = this.#asked.get(notice.id);
          this.#asked.delete(notice.id);
          if ("error" in notice) asked?.fail(new Error(notice.error));
          else asked?.done(notice.reply);
        }
      });
      thread.on("error", (error: Error) => (why = error.message));
      thread.on("exit", (code) => {
        this.#thread = undefined;
        for (const { fail } of this.#asked.values()) fail(new Error(`${this.name} is not running`));
        this.#asked.clear();
        if (!this.#isReady) fail(new UsageError(why));
        this.#isReady = false;
        this.events.ended(this, code);
      });
    });
    this.id = String(await this.ask("CLUSTER", "MYID"));
  }

  /** Runs a command on the node. */
  ask(...args: Arg[]): Promise<Reply> {
    return new Promise((done, fail) => {
      if (!this.#thread) return fail(new Error(`${this.name} is not running`));
      const id = ++this.#last;
      this.#asked.set(id, { done, fail });
      this.#order({ id, args });
    });
  }

  /** Lets a thread that has loaded its data accept clients. */
  listen(): void {
    this.#order({ listen: true });
  }

  signal(signal: "SIGINT" | "SIGTERM"): void {
    this.wasSignalled = true;
    this.#order({ signal });
  }

  /** Passes on another worker's connection request. It is refused until this node is ready. */
  answer(call: Call): void {
    if (this.#isReady) this.#thread?.postMessage({ call } satisfies Order, [call.channel]);
    else closeChannel(call.channel);
  }

  /** Reports that another worker's thread has exited. */
  lose({ index }: WorkerNode): void {
    this.#order({ gone: index });
  }

  #order(order: Order): void {
    this.#thread?.postMessage(order);
  }

  /** Waits for the backoff before a restart. */
  async waitBeforeRestart(): Promise<void> {
    if (Date.now() - this.#started > BACKOFF_RESET_MS) this.#deaths = 0;
    const pause =
      this.#deaths === 0 ? 0 : doublingDelay(this.#deaths - 1, FIRST_RESTART_DELAY_MS, MAX_RESTART_DELAY_MS);
    this.#deaths++;
    await sleep(pause);
  }
}

/** Starts the workers. Resolves when they have formed a cluster. */
export async function serveWorkers(module: WebAssembly.Module, options: Options, say: Say): Promise<void> {
  const { workers, replicas, pidfile, bind } = options.settings;
  const root = claimWorkersDirectory(options.settings);
  // Clients are redirected to the address at which the nodes meet, so it must not be a wildcard.
  const host =
    bind.find((address) => /^[\d.]+$|^[\da-f:]+$/i.test(address) && !/^[0.:]+$/.test(address)) ?? "127.0.0.1";
  const folderOf = (worker: number) => resolve(root, `worker-${worker + 1}`);
  if (existsSync(`${folderOf(workers)}/nodes.conf`))
    throw new UsageError(
      `${root} was created with more than ${workers} workers. Increase --workers so that every slot has a node, or delete its worker-* directories, which hold no data`,
    );
  let isServing = false;
  let isEnding = false;
  let worst = 0;
  const loaded = new Set<WorkerNode>();

  const end = (why: string, signal: "SIGINT" | "SIGTERM" = "SIGTERM") => {
    if (isEnding) process.exit(1); // A second request exits at once.
    isEnding = true;
    say(why);
    for (const node of nodes) node.signal(signal);
    if (!nodes.some(({ isRunning }) => isRunning)) leave();
  };
  const leave = () => {
    if (pidfile) rmSync(pidfile, { force: true });
    say("Cachelet is now ready to exit, bye bye...");
    process.exit(worst);
  };
  const replace = async (node: WorkerNode) => {
    // Without storage, the node would restart empty, and its replicas would copy that. So one of them is promoted
    // first.
    const replica = await replicaToPromote(
      node,
      nodes.filter(({ isRunning }) => isRunning),
    );
    if (replica)
      await replica.ask("CLUSTER", "FAILOVER", "TAKEOVER").then(
        () => say(`${replica.name} was promoted to replace ${node.name}`),
        () => {},
      );
    await node.waitBeforeRestart();
    if (isEnding || node.isRunning) return;
    try {
      await node.start(module);
      if (await settled(node, replica !== undefined)) say(`${node.name} restarted`);
    } catch (error) {
      // The thread's exit event starts the next attempt.
      if (!isEnding) say(`${node.name} failed to restart: ${(error as Error).message}`, WARNING);
    }
  };
  const events: ClusterEvents = {
    say,
    siblings: () => ({ host, nodes: nodes.map(({ port, bus }) => ({ port, bus })) }),
    // The start fails if any worker cannot load its data, so none accepts a client before all have.
    loaded(node) {
      if (isServing) return node.listen();
      loaded.add(node);
      if (loaded.size === nodes.length) for (const each of nodes) each.listen();
    },
    called: (call) => nodes[call.to]!.answer(call),
    // A worker could not save and aborted its shutdown, so those that have already exited are restarted.
    stays() {
      if (!isEnding) return;
      isEnding = false;
      for (const node of nodes) if (!node.isRunning) void replace(node);
    },
    ended(node: WorkerNode, code: number) {
      for (const other of nodes) other.lose(node);
      if (!isServing && !isEnding) return;
      if (isEnding) {
        worst = Math.max(worst, code);
        if (!nodes.some(({ isRunning }) => isRunning)) leave();
      } else if (code === 0 && !node.wasSignalled) end(`stopping: ${node.name} was shut down`);
      else {
        if (!node.wasSignalled) say(`${node.name} died`, WARNING);
        void replace(node);
      }
    },
  };
  const nodes = Array.from({ length: workers }, (_, worker) => {
    mkdirSync(folderOf(worker), { recursive: true });
    return new WorkerNode(worker, optionsOf(options, worker, folderOf(worker)), events);
  });
  onSignals((signal, why, insists) => {
    if (!isEnding || insists) end(why, signal);
  });
  try {
    await Promise.all(nodes.map((node) => node.start(module)));
    // From here on, a worker that dies is restarted.
    isServing = true;
    for (const line of await assemble(nodes, replicas, host)) say(`  ${line}`);
  } catch (error) {
    // A shutdown is in progress, and will exit the process.
    if (isEnding) return new Promise(() => {});
    isServing = false;
    for (const node of nodes) node.signal("SIGTERM");
    throw error;
  }
  if (pidfile) writeFileSync(pidfile, `${process.pid}\n`);
  const { port, httpPort } = nodes[0]!.options.settings;
  say(
    `  RESP  ${host}:${port} to ${Number(port) + workers - 1}: use a cluster client. Other clients get MOVED errors for most keys`,
  );
  if (Number(httpPort) > 0)
    say(
      `  HTTP  http://${host}:${httpPort}/ to ${Number(httpPort) + workers - 1}: each port serves the keys and metrics of one worker`,
    );
}
