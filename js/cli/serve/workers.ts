// `cachelet serve --workers 4`: a thread for each node of a cluster. This one starts them, joins them, replaces those that die, and ends
// them. They reach each other by MessagePort (worker-links.ts), and listen on the ports of their bus for nodes elsewhere.
import { existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import process from "node:process";
import { resolve } from "node:path";
import { Worker } from "node:worker_threads";
import type { Arg, Reply } from "../../resp/codec.js";
import { assemble, type ClusterNode, heirOf, settled } from "./assemble.js";
import { onSignals } from "./ending.js";
import { type Options, optionsOf, UsageError } from "../options.js";
import { NOTICE, type Role, type Say, WARNING } from "./log.js";
import { type Call, hangUp, type Siblings } from "./worker-links.js";
import { claimWorkersDirectory } from "./workers-directory.js";

/** What a thread is started with. */
export interface Start {
  module: WebAssembly.Module;
  options: Options;
  /** Its storage was another thread's, which is gone. */
  takeOver: boolean;
  /** Its number among them. */
  index: number;
  siblings: Siblings;
}

/** What a thread is told: to run a command; of a signal, of a call, of a worker that is gone. */
export type Order = { id: number; args: Arg[] } | { signal: "SIGINT" | "SIGTERM" } | { call: Call } | { gone: number };

/** What a thread tells. */
export type Notice =
  | { say: string; level: number | undefined; role: Role }
  | { locked: true }
  | { ready: true }
  | { failed: string }
  | { stays: true }
  | { call: Call }
  | { id: number; reply: Reply }
  | { id: number; error: string };

/** Before the second start of a thread that dies again and again, in milliseconds: twice as long each time, up to the most. */
const PAUSE = 500;
const MOST = 30_000;

/** How long a thread has to live for its next death to be a new one, in milliseconds. */
const LIVED = 60_000;

/** What a node has of the whole. */
interface Whole {
  say: Say;
  siblings(): Siblings;
  called(call: Call): void;
  stays(): void;
  ended(node: WorkerNode, code: number): void;
}

/** A node, in whichever thread it is now. */
class WorkerNode implements ClusterNode {
  id = "";
  isCurrent = false;
  /** It was told to end. */
  isTold = false;
  #thread: Worker | undefined;
  #isReady = false;
  /** Its last thread had locked the data directory. A lock of anybody else must not be taken over. */
  #hasLock = false;
  #started = 0;
  #deaths = 0;
  #last = 0;
  readonly #asked = new Map<number, { done(reply: Reply): void; fail(error: Error): void }>();

  constructor(
    readonly index: number,
    readonly options: Options,
    readonly events: Whole,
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

  get isThere(): boolean {
    return this.#thread !== undefined;
  }

  /** Starts its thread; resolves when it serves, and rejects with what was wrong when it ends before that. */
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
    this.isTold = this.isCurrent = false;
    await new Promise<void>((done, fail) => {
      let why = "the worker exited";
      thread.on("message", (notice: Notice) => {
        if ("say" in notice) this.events.say(`${this.name}: ${notice.say}`, notice.level ?? NOTICE, notice.role);
        else if ("locked" in notice) this.#hasLock = true;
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

  /** Runs a command there. */
  ask(...args: Arg[]): Promise<Reply> {
    return new Promise((done, fail) => {
      if (!this.#thread) return fail(new Error(`${this.name} is not running`));
      const id = ++this.#last;
      this.#asked.set(id, { done, fail });
      this.#order({ id, args });
    });
  }

  signal(signal: "SIGINT" | "SIGTERM"): void {
    this.isTold = true;
    this.#order({ signal });
  }

  /** Hands it another worker's call, which is refused until it serves. */
  answer(call: Call): void {
    if (this.#isReady) this.#thread?.postMessage({ call } satisfies Order, [call.channel]);
    else hangUp(call.channel);
  }

  /** Tells it that another worker's thread is gone. */
  lose({ index }: WorkerNode): void {
    this.#order({ gone: index });
  }

  #order(order: Order): void {
    this.#thread?.postMessage(order);
  }

  /** Waits before another start, longer the sooner it died. */
  async rest(): Promise<void> {
    if (Date.now() - this.#started > LIVED) this.#deaths = 0;
    const pause = this.#deaths === 0 ? 0 : Math.min(PAUSE * 2 ** (this.#deaths - 1), MOST);
    this.#deaths++;
    await new Promise((wake) => setTimeout(wake, pause));
  }
}

/** Starts the workers; resolves when they are a cluster that serves. */
export async function serveWorkers(module: WebAssembly.Module, options: Options, say: Say): Promise<void> {
  const { workers, replicas, pidfile, bind } = options.settings;
  const root = claimWorkersDirectory(options.settings);
  // Where they meet is how clients are told of them: no address that stands for all.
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

  const end = (why: string, signal: "SIGINT" | "SIGTERM" = "SIGTERM") => {
    if (isEnding) process.exit(1); // Asked twice: at once.
    isEnding = true;
    say(why);
    for (const node of nodes) node.signal(signal);
    if (!nodes.some(({ isThere }) => isThere)) leave();
  };
  const leave = () => {
    if (pidfile) rmSync(pidfile, { force: true });
    say("Cachelet is now ready to exit, bye bye...");
    process.exit(worst);
  };
  const replace = async (node: WorkerNode) => {
    // Without storage it would come back empty, and its replicas would follow it there: one of them takes its place first.
    const heir = await heirOf(
      node,
      nodes.filter(({ isThere }) => isThere),
    );
    if (heir)
      await heir.ask("CLUSTER", "FAILOVER", "TAKEOVER").then(
        () => say(`${heir.name} was promoted to replace ${node.name}`),
        () => {},
      );
    await node.rest();
    if (isEnding || node.isThere) return;
    try {
      await node.start(module);
      if (await settled(node, heir !== undefined)) say(`${node.name} restarted`);
    } catch (error) {
      // Its end is heard of by itself.
      if (!isEnding) say(`${node.name} failed to restart: ${(error as Error).message}`, WARNING);
    }
  };
  const events: Whole = {
    say,
    siblings: () => ({ host, nodes: nodes.map(({ port, bus }) => ({ port, bus })) }),
    called: (call) => nodes[call.to]!.answer(call),
    // One cannot write what it has to: the server goes on, the others with it.
    stays() {
      if (!isEnding) return;
      isEnding = false;
      for (const node of nodes) if (!node.isThere) void replace(node);
    },
    ended(node: WorkerNode, code: number) {
      for (const other of nodes) other.lose(node);
      if (!isServing && !isEnding) return;
      if (isEnding) {
        worst = Math.max(worst, code);
        if (!nodes.some(({ isThere }) => isThere)) leave();
      } else if (code === 0 && !node.isTold) end(`stopping: ${node.name} was shut down`);
      else {
        if (!node.isTold) say(`${node.name} died`, WARNING);
        void replace(node);
      }
    },
  };
  const nodes = Array.from({ length: workers }, (_, worker) => {
    mkdirSync(folderOf(worker), { recursive: true });
    return new WorkerNode(worker, optionsOf(options, worker, folderOf(worker)), events);
  });
  onSignals((signal, why) => end(why, signal));
  try {
    await Promise.all(nodes.map((node) => node.start(module)));
    // One that dies from here on is replaced.
    isServing = true;
    for (const line of await assemble(nodes, replicas, host)) say(`  ${line}`);
  } catch (error) {
    // Whoever ended it meanwhile ends the process.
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
