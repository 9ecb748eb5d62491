// The backend of an async client for a database that is split by hash slot. Each node is reached through the core.
import { ClosedError, ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { atMost } from "../../timing/timeouts.js";
import type { Backend, SessionBackend, Subscriber, SubscriptionHandle } from "../backend.js";
import { blocks } from "../blocking.js";
import { MAX_REDIRECTS } from "../delivery.js";
import { type Nodes, Scatter, slotOf } from "../scatter.js";
import type { Args, Connection, ConnectionEvents, Endpoint, Exchange } from "./endpoint.js";
import { abortable, onlyReply, SessionExecutor } from "./executor.js";
import { listen } from "./listen.js";
import { FINISH_TIMEOUT_MS, type Pool } from "./pool.js";
import { mayWrite } from "./traits.js";
import { rethrow } from "../caller-stack.js";

/** The nodes of a sharded database, and how to reach them. */
export interface Topology<N> extends Omit<Nodes<N>, "send" | "wait"> {
  pool(node: N): Pool;
  /** The endpoint for one subscription command. See {@link FanOut}. */
  subscription(args: Args): Endpoint;
  /** The pipelines in progress that may write, each with its client. */
  readonly pipelines: Map<Promise<unknown>, object>;
}

export abstract class ShardedExecutor<N> implements SessionBackend {
  /** A cluster has only this database. */
  readonly database = 0;
  protected readonly scatter: Scatter<N>;
  protected readonly executors = new Map<N, SessionExecutor>();
  readonly #topology: Topology<N>;
  /** The clients of blocking commands that have no keys. */
  readonly #waiting = new Set<Backend>();
  /** From the start of close(). Until `#isDisconnected`, pipelines that have begun may still send commands. */
  #isClosed = false;
  #isDisconnected = false;

  constructor(topology: Topology<N>) {
    this.#topology = topology;
    this.scatter = new Scatter({
      ...topology,
      send: (...request) => this.send(...request),
      wait: (...request) => this.waitAt(...request, undefined),
    });
  }

  abstract client(): SessionBackend;
  abstract durable(): Promise<void>;

  get isClosed(): boolean {
    return this.#isClosed;
  }

  get auth(): Args | undefined {
    return [...this.executors.values()].find(({ auth }) => auth)?.auth;
  }

  get isIdle(): boolean {
    return [...this.executors.values()].every(({ isIdle }) => isIdle);
  }

  get isSettled(): boolean {
    return [...this.executors.values()].every(({ isSettled }) => isSettled);
  }

  protected at(node: N): SessionExecutor {
    let executor = this.executors.get(node);
    if (executor) return executor;
    if (this.#isDisconnected) throw new ClosedError("this client");
    executor = this.newExecutor(this.#topology.pool(node));
    this.executors.set(node, executor);
    return executor;
  }

  protected newExecutor(pool: Pool): SessionExecutor {
    return new SessionExecutor(pool);
  }

  protected send(node: N, commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    if (this.#isClosed && !atomic && commands.some((args) => blocks(args)))
      return Promise.reject(new ClosedError("this client"));
    const executor = this.at(node);
    return this.#topology.moved
      ? executor.batchUntilBlocking(commands, atomic, binary)
      : executor.batch(commands, atomic, binary);
  }

  protected waitAt(node: N, args: Args, binary: boolean, signal: AbortSignal | undefined): Promise<Reply> {
    if (this.#isClosed) return Promise.reject(new ClosedError("this client"));
    return this.at(node).wait(args, binary, signal);
  }

  run(args: Args, binary: boolean): Promise<Reply> {
    return this.batch([args], false, binary).then(onlyReply, rethrow);
  }

  batch(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    if (this.#isClosed) return Promise.reject(new ClosedError("this client"));
    return this.track(commands, this.route(commands, atomic, binary));
  }

  /** Makes close() wait for a pipeline that may write. If one node disconnected early, the others' replies would be lost. */
  protected track<T>(commands: readonly Args[], replies: Promise<T>): Promise<T> {
    if (commands.length < 2 || !mayWrite([{ commands }])) return replies;
    const { pipelines } = this.#topology;
    const forget = () => pipelines.delete(settled);
    const settled: Promise<unknown> = replies.then(forget, forget);
    pipelines.set(settled, this);
    return replies;
  }

  /** If one client, or any, has such pipelines in progress, returns a promise to await before disconnecting. */
  protected pipelinesFinished(client?: object): Promise<void> | undefined {
    const pending = [...this.#topology.pipelines].flatMap(([settled, owner]) =>
      !client || owner === client ? [settled] : [],
    );
    return pending.length > 0 ? atMost(FINISH_TIMEOUT_MS, Promise.all(pending)) : undefined;
  }

  protected route(
    commands: readonly Args[],
    atomic: boolean,
    binary: boolean,
    onBlocked?: () => void,
  ): Promise<Reply[] | null> {
    return atomic ? this.scatter.transaction(commands, binary) : this.scatter.run(commands, binary, [], onBlocked);
  }

  /** A blocking command follows its keys when they move. */
  async wait(args: Args, binary: boolean, signal?: AbortSignal): Promise<Reply> {
    const slot = slotOf(args);
    if (slot === undefined) return this.#waitWithoutKeys(args, binary, signal);
    for (let tries = 1; ; tries++) {
      let node!: N;
      const start = () => {
        node = this.#topology.owner(slot);
        return this.waitAt(node, args, binary, signal);
      };
      try {
        return await this.scatter.order.startInTurn(tries > 1, start);
      } catch (error) {
        if (tries === MAX_REDIRECTS || !(await this.scatter.isRedirect(error, node, slot))) throw error;
      }
    }
  }

  async #waitWithoutKeys(args: Args, binary: boolean, signal: AbortSignal | undefined): Promise<Reply> {
    const client = this.client();
    this.#waiting.add(client);
    try {
      return await abortable(signal, client.run(args, binary), () => {});
    } finally {
      this.#waiting.delete(client);
      await client.close();
    }
  }

  listen(args: Args, binary: boolean, subscriber: Subscriber): SubscriptionHandle {
    for (const { pool } of this.executors.values()) pool.flush();
    return listen(this.#topology.subscription(args), args, binary, subscriber);
  }

  async close(): Promise<void> {
    this.#isClosed = true;
    const finished = this.pipelinesFinished(this);
    if (finished) {
      for (const executor of this.executors.values()) void executor.pool.cancelCalls(executor);
      await finished;
    }
    this.#isDisconnected = true;
    await Promise.all([...this.executors.values(), ...this.#waiting].map((executor) => executor.close()));
  }
}

/** Where the parts of one subscription go. */
export interface Routes {
  readonly parts: readonly (readonly [Endpoint, Args])[];
  /** Whether slots have moved since the parts were chosen. */
  isStale?(): boolean;
}

/** Connections to several nodes that act as one subscription. If any of them is lost, all are. */
export class FanOut implements Connection {
  readonly ready: Promise<void> | undefined;
  readonly #events: ConnectionEvents;
  readonly #route: () => Routes;
  #connections: Connection[] = [];

  constructor(events: ConnectionEvents, route: () => Routes, ready?: Promise<void>) {
    this.ready = ready;
    this.#events = events;
    this.#route = route;
  }

  /** The first exchange is the subscription command, which is split. Later ones are heartbeats for every node. */
  send(batch: readonly Exchange[]): void {
    for (const exchange of batch) this.#sendToAll(exchange);
  }

  #sendToAll(exchange: Exchange): void {
    const routes = this.#connections.length === 0 ? this.#route() : undefined;
    for (const [endpoint] of routes?.parts ?? []) this.#connections.push(endpoint.open(this.#events, "subscription"));
    const answers: Reply[][] = [];
    const resolve = (replies: Reply[]) => {
      if (answers.push(replies) < this.#connections.length) return;
      if (routes?.isStale?.()) return this.#events.lost({ cause: new Error("hash slots have moved") });
      exchange.resolve(answers.find(([reply]) => reply instanceof ReplyError) ?? replies);
    };
    this.#connections.forEach((connection, at) =>
      connection.send([{ ...exchange, commands: routes ? [routes.parts[at]![1]] : exchange.commands, resolve }]),
    );
  }

  close(abort: boolean): void {
    for (const connection of this.#connections) connection.close(abort);
  }
}
