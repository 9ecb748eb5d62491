// Sends a cache's commands in one round trip, on any client.
//
// Each command has its keys in one hash slot, and none needs a connection of its own. The only operation beyond the
// common Redis commands is compare-and-set, which has three implementations:
//
//   Cachelet's engine                   SET IFEQ and DELEX, because the slim build has no Lua
//   a server, which may be Redis 7      a script
//   a server that refuses the script    WATCH and MULTI, which take more round trips
import { type ClientTraits, traitsOf } from "../client/backend.js";
import type { EndpointTraits } from "../client/core/endpoint.js";
import type { ReplyError } from "../errors/index.js";
import { thrownFor } from "../errors/oversized.js";
import type { AsyncClient } from "../index.js";
import type { Arg, Reply } from "../resp/codec.js";
import { Breaker } from "./breaker.js";

export type Command = readonly [name: string, ...args: Arg[]];

/** Sets a key, or deletes it if there is no `value`, provided that it holds `expected`. */
export interface Swap {
  readonly key: string;
  readonly expected: string;
  readonly value?: string | undefined;
  readonly px?: number | undefined;
}

export type Step = Command | Swap;

/** An unchanged value only gets its new TTL, which a full database allows. */
const SWAP_SCRIPT = `if redis.call('GET', KEYS[1]) ~= ARGV[1] then return 0 end
if #ARGV == 1 then return redis.call('DEL', KEYS[1]) end
if ARGV[2] == ARGV[1] and ARGV[4] then return redis.call('PEXPIRE', KEYS[1], ARGV[4]) end
return redis.call('SET', KEYS[1], unpack(ARGV, 2))`;

const needsWatch = new WeakSet<AsyncClient>();

const isSwap = (step: Step): step is Swap => "expected" in step;

/** By name rather than by class, because the client may come from the other module format's copy of the package. */
export const isErrorReply = (reply: unknown): reply is ReplyError => (reply as Error | null)?.name === "ReplyError";

export const isReadOnly = (reply: Reply): boolean => isErrorReply(reply) && reply.code === "READONLY";

export const isUnsupported = (reply: Reply): boolean =>
  isErrorReply(reply) && /^(?:NOPERM|ERR (?:syntax error|unknown command|.*scripting))/.test(reply.message);

/** WATCH would not help a user who may not access the key. */
const refusesScripts = (reply: Reply): boolean =>
  isUnsupported(reply) && !/^NOPERM .* to access /.test((reply as ReplyError).message);

/** Returns the replies, or throws the first error among them. */
export function checked(replies: Reply[]): Reply[] {
  const error = replies.find(isErrorReply);
  if (error) throw thrownFor(error);
  return replies;
}

export const expiry = (px: number | undefined): Arg[] => (px === undefined ? [] : ["PX", px]);

export interface SendOptions {
  /** Sends the request even if the circuit is open. */
  isRequired?: boolean;
  /** Does not repeat the request if its reply is lost. */
  isOnce?: boolean;
  /** Lets the client-side cache keep the replies. */
  isCacheable?: boolean;
}

export class Requests {
  readonly client: AsyncClient;
  readonly traits: ClientTraits & EndpointTraits;
  /** Whether the engine that takes the writes runs in this thread. */
  readonly isLocal: boolean;
  readonly #timeout: number;
  /** An in-process database cannot time out. It is also usable where timers are not, as in a Worker's global scope. */
  readonly #breaker: Breaker | undefined;

  constructor(client: AsyncClient, timeoutMs: number) {
    this.client = client;
    this.traits = traitsOf(client);
    this.#timeout = timeoutMs;
    this.isLocal = this.traits.reads === "in-process" && !this.traits.isServer;
    this.#breaker = this.isLocal ? undefined : new Breaker(client, timeoutMs);
  }

  /** Returns one reply for each step, errors included. Steps for the same key run in order. */
  send(steps: readonly Step[], { isRequired, isOnce, isCacheable = false }: SendOptions = {}): Promise<Reply[]> {
    const deadline = Date.now() + this.#timeout;
    // After the timeout, the caller has moved on and a repetition could take a lock that nobody releases.
    const mayRepeat = () => !isOnce && Date.now() < deadline;
    const request = async () => {
      try {
        const replies = await this.unguarded(steps, isCacheable);
        // The client reconnects when its master is demoted, but does not resend a script by itself.
        if (!steps.some(isSwap) || !replies.some(isReadOnly) || !mayRepeat()) return replies;
      } catch (error) {
        if ((error as Error).name !== "InterruptedError" || !mayRepeat()) throw error;
      }
      return this.unguarded(steps, isCacheable);
    };
    // The engine's download has a timeout of its own.
    if (!this.#breaker || this.traits.isStarting?.()) return request();
    return isRequired ? this.#breaker.force(request) : this.#breaker.run(request);
  }

  /** Like `send()`, but adds reads of other keys, which cost no round trip even if the steps need WATCH. */
  async sendWithReads(steps: readonly Step[], reads: readonly Command[], options: SendOptions): Promise<Reply[]> {
    if (!needsWatch.has(this.client)) return this.send([...steps, ...reads], options);
    return (await Promise.all([this.send(steps, options), this.send(reads, options)])).flat();
  }

  /** Sends reads through the client's read cache. A hit is served even while the circuit is open. */
  async readCached(commands: readonly Command[]): Promise<Reply[]> {
    const cache = this.traits.readCache!();
    return cache.find(commands) ?? this.#breaker!.run(() => cache.read(commands));
  }

  /** Sends steps without a timeout, for a caller that does not wait for them. */
  async unguarded(steps: readonly Step[], isCacheable = false): Promise<Reply[]> {
    const { client } = this;
    if (needsWatch.has(client) && steps.some(isSwap)) {
      const replies: Reply[] = [];
      for (const step of steps) replies.push(await (isSwap(step) ? this.#swapWithWatch(step) : this.#call(step)));
      return replies;
    }
    const commands = steps.map((step) => (isSwap(step) ? this.#swapCommand(step) : step));
    const replies = await (isCacheable && this.traits.isCached
      ? Promise.all(commands.map((command) => this.#call(command)))
      : this.#pipeline(commands));
    if (!steps.some((step, at) => isSwap(step) && refusesScripts(replies[at]!))) return replies;
    needsWatch.add(client);
    return this.unguarded(steps);
  }

  #call(command: Command): Promise<Reply> {
    return this.client.call(...command).catch(asReply);
  }

  #pipeline(commands: readonly Command[]): Promise<Reply[]> {
    const pipeline = this.client.pipeline();
    for (const command of commands) pipeline.call(...command);
    return pipeline.exec({ keepErrors: true }) as Promise<Reply[]>;
  }

  #swapCommand({ key, expected, value, px }: Swap): Command {
    const write = value === undefined ? [] : [value, ...expiry(px)];
    if (this.traits.isServer) return ["EVAL", SWAP_SCRIPT, 1, key, expected, ...write];
    return [value === undefined ? "DELEX" : "SET", key, ...write, "IFEQ", expected];
  }

  #swapWithWatch({ key, expected, value, px }: Swap): Promise<Reply> {
    return this.client
      .transaction(key, async (client, multi) => {
        if ((await client.get(key)) !== expected) return null;
        return value === undefined ? multi.call("DEL", key) : multi.call("SET", key, value, ...expiry(px));
      })
      .catch(asReply);
  }
}

const asReply = (error: unknown): Reply | Promise<never> =>
  isErrorReply(error) ? (error as Reply) : Promise.reject(error);
