// A client's connection to one shard. It owns an engine session, and holds replies back until their draft is committed.
import type { Connection, ConnectionEvents, Exchange, Role } from "../client/core/endpoint.js";
import { isRepeatable, isStateful } from "../client/core/traits.js";
import { word } from "../client/names.js";
import type { Door } from "../engine/door.js";
import { InterruptedError } from "../errors/index.js";
import { Decoder, type Reply } from "../resp/codec.js";
import { FrameReader } from "../resp/frames.js";

const PUSH = 0x3e;

/** An exchange in progress. One with a blocking command may take several drafts. */
export interface Task {
  readonly connection: ShardConnection;
  readonly exchange: Exchange;
  /** The replies from committed drafts. */
  readonly replies: Reply[];
}

/** What a connection needs from its shard. */
export interface Dispatcher {
  /** Adds a task to the end of the queue. */
  enqueue(task: Task): void;
  /** Adds tasks to the front of the queue. */
  requeue(tasks: readonly Task[]): void;
  closed(connection: ShardConnection): void;
}

/** Whether an exchange can leave state in its session, such as a watch or a selected database. */
const keepsState = ({ commands, atomic, isStateful: mayKeep }: Exchange): boolean =>
  mayKeep !== false && (atomic ? commands.slice(1, -1) : commands).some(isStateful);

export class ShardConnection implements Connection {
  /** The shard collects the requests of a tick itself, from all connections. */
  readonly isLocal = true;
  readonly canDrain: boolean;
  readonly events: ConnectionEvents;
  /** The engine session, which is opened on first use. */
  session: number | undefined;
  /** The task whose command is blocked in the engine. */
  blocked: Task | undefined;
  isClosed = false;
  readonly #role: Role;
  readonly #shard: Dispatcher;
  readonly #tasks = new Set<Task>();
  /** The tasks that wait behind the blocked one. */
  #parked: Task[] = [];
  #hasState = false;
  /** The mode of the latest reply. Until there is one, a subscription is unconfirmed and its messages are dropped. */
  #binary: boolean | undefined;

  constructor(shard: Dispatcher, events: ConnectionEvents, role: Role) {
    this.#shard = shard;
    this.#role = role;
    this.events = events;
    this.canDrain = role === "shared" || role === "exclusive";
  }

  /** Whether it waits for the commits of other instances. */
  get isListening(): boolean {
    return this.#role === "subscription" || this.blocked !== undefined;
  }

  send(batch: readonly Exchange[]): void {
    for (const exchange of batch) {
      const task = { connection: this, exchange, replies: [] };
      this.#tasks.add(task);
      this.#shard.enqueue(task);
    }
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.#shard.closed(this);
  }

  sessionIn(door: Door): number {
    return (this.session ??= door.open(true));
  }

  /** Records a task's replies from a committed draft. If some are missing, its next command is blocked. */
  acknowledge(task: Task, replies: readonly Reply[]): void {
    if (this.blocked) return void this.#parked.push(task);
    this.#hasState ||= keepsState(task.exchange);
    this.#binary = task.exchange.binary;
    for (const reply of replies) task.replies.push(reply);
    if (!this.#finish(task)) this.blocked = task;
  }

  #finish(task: Task): boolean {
    if (task.replies.length < task.exchange.commands.length) return false;
    this.#tasks.delete(task);
    task.exchange.resolve(task.replies);
    return true;
  }

  /** Handles the session's committed output: messages, and the reply to a blocked command. */
  receive(output: Uint8Array): void {
    const decoder = new Decoder();
    new FrameReader((bytes, start, end) => {
      if (this.isClosed || this.#binary === undefined) return;
      decoder.binary = this.#binary;
      const reply = decoder.reset(bytes, start, end).read();
      const task = this.blocked;
      if (bytes[start] === PUSH) this.events.push(reply as Reply[], end - start);
      else if (task) {
        this.blocked = undefined;
        task.replies.push(reply);
        this.#shard.requeue([...(this.#finish(task) ? [] : [task]), ...this.#parked.splice(0)]);
      }
    }).write(output);
  }

  /** Rejects a task, unless it has settled. `mayHaveRun` says that its latest draft may have been committed. */
  fail(task: Task, error: unknown, mayHaveRun: boolean): boolean {
    if (!this.#tasks.delete(task)) return false;
    const { commands, atomic } = task.exchange;
    const isUnknown = (mayHaveRun || task.replies.length > 0) && !commands.every(isRepeatable);
    const name = atomic ? "EXEC" : word(commands[0]![0]).toUpperCase();
    task.exchange.reject(isUnknown ? new InterruptedError(name, error) : error);
    return true;
  }

  /** Reports the connection as lost. The client core restores its state on another, and resends what has not run. */
  lose(cause: unknown): void {
    if (this.isClosed) return;
    const started = new Set([...this.#tasks].filter(({ replies }) => replies.length > 0).map((task) => task.exchange));
    this.close();
    this.events.lost({ cause, hadNoEffect: (exchange) => !started.has(exchange) });
  }

  /** Like `lose`, but a draft that includes its tasks may yet be committed. */
  abort(cause: unknown): void {
    if (this.isClosed) return;
    this.close();
    this.events.lost({ cause });
  }

  /** Fails all tasks and closes the connection. Call it when the database has closed and no draft is open. */
  shutDown(error: unknown): void {
    for (const task of this.#tasks) this.fail(task, error, false);
    if (this.isClosed) return;
    this.close();
    this.events.lost({ error, isPermanent: true });
  }

  /** Called when the engine is replaced. A connection without session state continues on the new engine. */
  detach(cause: unknown): void {
    this.session = undefined;
    if (this.#hasState || this.blocked) this.lose(cause);
  }
}
