// The executor of an async client whose engine is in this thread.
import type { Instance } from "../database/instance.js";
import type { Reader } from "../engine/copies.js";
import { isShort } from "../engine/short.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import { thrownFor } from "../errors/oversized.js";
import type { Arg, Reply } from "../resp/codec.js";
import type { ClientTraits } from "./backend.js";
import { blocks, NEEDS_SESSION } from "./blocking.js";
import { withCallerStack } from "./caller-stack.js";
import { commands as declared, skipTransaction, transact } from "./chain.js";
import { sessionsOf } from "./local-sessions.js";
import type { Executor } from "./portable.js";
import type { Sessions } from "./subscription.js";

const GET_PLACE = /* @__PURE__ */ declared.findIndex(({ method }) => method === "get");

/** Runs commands on an engine in this program: what it has promised is already done. */
export class LocalExecutor implements Executor {
  readonly #instance: Instance;
  #session: number;
  readonly #reader: Reader = { live: 0 };
  /** A command since the last promise changed what is not durable yet. */
  #owes = false;
  readonly connect: Sessions["connect"];
  readonly whyEnded: Sessions["whyEnded"];
  readonly attend: Sessions["attend"];
  readonly hasOutput: NonNullable<Sessions["hasOutput"]>;
  readonly isForRequests: boolean;
  readonly #pollers = new Set<() => void>();
  readonly traits: ClientTraits = { reads: "in-process", pollers: this.#pollers };
  database = 0;
  /** @internal */
  isQueueing = false;

  constructor(instance: Instance) {
    this.#instance = instance;
    this.#session = instance.door.open(true);
    instance.onClientSession?.(this.#session);
    ({
      connect: this.connect,
      whyEnded: this.whyEnded,
      attend: this.attend,
      hasOutput: this.hasOutput,
    } = sessionsOf(instance) as Required<Sessions>);
    this.isForRequests = instance.isForRequests;
  }

  #call(args: readonly Arg[], binary: boolean): Reply {
    if (this.#pollers.size > 0) for (const poll of this.#pollers) poll();
    const instance = this.#instance;
    const name = args[0];
    const key = args[1];
    const index =
      name === "GET" && args.length === 2 && !binary && typeof key === "string" && isShort(key)
        ? instance.door.find(GET_PLACE, name)
        : -1;
    const reply = this.isQueueing
      ? instance.callInTransaction(this.#session, args, binary)
      : index < 0
        ? instance.call(this.#session, args, binary)
        : instance.read(this.#reader, this.#session, index, key as string, instance.door.copies.map.get(key as string));
    if (reply === undefined) {
      this.#session = -1;
      throw new ClosedError("this client");
    }
    this.#note(args, reply);
    if (this.isQueueing)
      this.isQueueing = !(reply instanceof ReplyError ? /^exec$/i : /^(?:exec|discard|reset)$/i).test(String(name));
    else if (args.length === 1 && reply === "OK") this.isQueueing = /^multi$/i.test(String(name));
    if (instance.persistence && index < 0) this.#owes ||= instance.door.owes(this.#session);
    return reply;
  }

  run(args: readonly Arg[], binary: boolean): Promise<Reply> {
    try {
      const reply = this.#call(args, binary);
      if (reply instanceof ReplyError) return Promise.reject(withCallerStack(thrownFor(reply)));
      return this.#acknowledged()?.then(() => reply) ?? Promise.resolve(reply);
    } catch (error) {
      return Promise.reject(error);
    }
  }

  /** Under `appendfsync always` a promise is kept when what it acknowledges is durable. */
  #acknowledged(): Promise<void> | undefined {
    const owes = this.#owes;
    this.#owes = false;
    return this.#instance.persistence?.acknowledged(owes);
  }

  durable(): Promise<void> {
    return (
      this.#instance.persistence?.durable() ??
      Promise.reject(new TypeError("persistence is disabled. Open the database with the storage option"))
    );
  }

  async batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null> {
    const call = (args: readonly Arg[]) => this.#call(args, binary);
    const replies = atomic ? transact(call, commands) : commands.map(call);
    if (atomic) commands.forEach((args, index) => this.#note(args, replies?.[index]));
    await this.#acknowledged();
    return replies;
  }

  /**
   * @internal Runs commands in order, and stores their changes together. If the MULTI at position `multiAt` is refused,
   * the rest are skipped, as they are from a blocking command on. `onRun` gets the replies at once, and whether they have to wait for the store.
   */
  async exchange(
    commands: readonly (readonly Arg[])[],
    binary: boolean,
    multiAt?: number,
    onRun?: (replies: Reply[], isHeld: boolean) => void,
  ): Promise<Reply[]> {
    const replies: Reply[] = [];
    const run = (): void => {
      for (let at = 0; at < commands.length; at = replies.length) {
        const isRefused = !this.isQueueing && blocks(commands[at]!);
        replies.push(isRefused ? new ReplyError(NEEDS_SESSION) : this.#call(commands[at]!, binary));
        if (isRefused || (at === multiAt && replies[at] instanceof ReplyError))
          skipTransaction(replies, commands.length);
      }
    };
    const { persistence } = this.#instance;
    if (commands.length > 1 && persistence && !persistence.store.synchronous) persistence.together(run);
    else run();
    const stored = this.#acknowledged();
    onRun?.(replies, stored !== undefined);
    await stored;
    return replies;
  }

  /** Remembers which database a successful SELECT has selected. */
  #note(args: readonly Arg[], reply: Reply | undefined): void {
    if (reply === "OK" && args.length === 2 && /^select$/i.test(String(args[0]))) this.database = Number(args[1]);
  }

  client(): Executor {
    return new LocalExecutor(this.#instance);
  }

  /** @internal A subclass passes a new executor of its own kind. */
  resp2(other = new LocalExecutor(this.#instance)): LocalExecutor {
    this.#instance.door.rarely((engine) => engine.allow_key_locking(other.#session));
    other.#call(["HELLO", 2], false);
    if (this.database !== 0) other.#call(["SELECT", this.database], false);
    return other;
  }

  async close(): Promise<void> {
    if (this.#session >= 0 && !this.#instance.closed) this.#instance.door.end(this.#session);
    this.#session = -1;
  }
}
