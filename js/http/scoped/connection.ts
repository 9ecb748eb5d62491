// One connection of an untrusted client. resp/scoped-protocol.ts describes the protocol.
//
// Replies, changes and messages leave only through `serve()`, which first checks the token. If it has expired, they wait
// while the client gets another, so an idle page never renews.
import { word } from "../../client/names.js";
import { textOf } from "../../client/subscription.js";
import type { Connection, Transport } from "../../database/connection.js";
import { RequestReader } from "../../resp/requests.js";
import { HEARTBEAT, HEARTBEAT_REPLY, MAX_REQUEST_BYTES, type TokenProblem } from "../../resp/scoped-protocol.js";
import { encode } from "../../resp/text.js";
import { timer } from "../../timing/timers.js";
import { AUTH_TIMEOUT_MS } from "../subprotocol.js";
import { type Budget, inputCost } from "./budget.js";
import { isError, type Listener } from "./engine.js";
import type { Interests, SavedInterests } from "./interests.js";
import * as limits from "./limits.js";
import { Output } from "./output.js";
import type { Claims } from "./token.js";

export interface ScopedTransport extends Transport {
  /** Retains the connection's state during hibernation. Null means that it cannot be restored. */
  save?(state: string | null): void;
}

/** The services that a connection needs from its hub. */
export interface ConnectionOwner {
  readonly budget: Budget;
  readonly allowsHeartbeats: boolean;
  verify(token: string): Promise<Claims | undefined>;
  isRevoked(claims: Claims): boolean;
  /** Returns an error message if there is no place for another connection with these claims. */
  refuse(claims: Claims): string | undefined;
  join(connection: ScopedConnection, claims: Claims): { interests: Interests; rate: limits.Rate };
  leave(connection: ScopedConnection): void;
  /** Calls `serve()` in a microtask. */
  schedule(connection: ScopedConnection): void;
  /** Reports an unexpected error, which the client must not see. */
  report(error: unknown): void;
}

const MAX_REFUSED_TOKENS = 3;
const RATE_EXCEEDED = encode("-TRYAGAIN this user's rate limit is exceeded\r\n");
const RECONNECT = "TRYAGAIN the connection's state was lost";

/** About the encoded length of a request. */
const sizeOf = (args: readonly Uint8Array[]): number => args.reduce((size, arg) => size + arg.length + 6, 0);

const accessOf = ({ user, read, subscribe }: Claims): string => JSON.stringify([user, read, subscribe]);

export class ScopedConnection implements Connection, Listener {
  readonly #owner: ConnectionOwner;
  readonly #transport: ScopedTransport;
  readonly #output: Output;
  readonly #reader = new RequestReader(MAX_REQUEST_BYTES);
  readonly #flood = limits.floodRate();
  /** Set by the first valid token. */
  #access: { claims: Claims; interests: Interests; rate: limits.Rate } | undefined;
  #token: "accepted" | "awaited" | "verifying" = "awaited";
  #refusedTokens = 0;
  #cancelTimeout: (() => void) | undefined;
  readonly #requests: Uint8Array[][] = [];
  #requestBytes = 0;
  /** The cost of the waiting requests, and the cost of all input as the budget last saw it. */
  #requestCost = 0;
  #chargedInput = 0;
  readonly #changedKeys = new Set<string>();
  readonly #messages: Uint8Array[] = [];
  #messageBytes = 0;
  /** An error that was noticed while the engine was delivering output. */
  #failure: string | undefined;
  #isSaved = false;
  #isClosed = false;

  constructor(owner: ConnectionOwner, transport: ScopedTransport, saved?: string) {
    this.#owner = owner;
    this.#transport = transport;
    this.#output = new Output(transport);
    if (saved === undefined) {
      this.#cancelTimeout = timer(() => this.end("TRYAGAIN no valid token arrived in time"), AUTH_TIMEOUT_MS);
      return;
    }
    const [claims, interests] = JSON.parse(saved) as [Claims, SavedInterests];
    this.#access = { claims, ...owner.join(this, claims) };
    this.#access.interests.restore(interests);
    this.#token = "accepted";
    this.#isSaved = true;
  }

  get claims(): Claims | undefined {
    return this.#access?.claims;
  }

  receive(bytes: Uint8Array): void {
    if (this.#isClosed) return;
    try {
      this.#countInput(bytes.length);
      for (const args of this.#reader.take(bytes)) this.#accept(args);
    } catch (error) {
      return this.end(
        error instanceof Violation ? error.message : "ERR Protocol error: malformed or oversized request",
      );
    }
    this.serve();
  }

  #countInput(bytes: number): void {
    this.#flood.spend(1 + bytes / 1_024);
    if (this.#flood.isExhausted || this.#output.isOverrun || this.#requestBytes + bytes > limits.MAX_QUEUED_INPUT_BYTES)
      throw new Violation("LIMIT too many requests at once");
  }

  #accept(args: Uint8Array[]): void {
    const size = sizeOf(args);
    if (size > MAX_REQUEST_BYTES) throw new Violation(`LIMIT a request exceeds ${MAX_REQUEST_BYTES} bytes`);
    this.#countInput(0);
    const name = word(args[0]);
    if (name === "token" && this.#token === "awaited") void this.#authenticate(textOf(args[1]));
    else if (name === "token") throw new Violation("ERR Protocol error: no token was requested");
    else if (!this.#access) throw new Violation("NOAUTH the connection has no token");
    else if (name === "ack") this.#output.confirm(textOf(args[1]));
    else if (name === HEARTBEAT.trim()) this.#output.add(encode(HEARTBEAT_REPLY));
    else {
      this.#requests.push(args);
      this.#requestBytes += size;
      this.#requestCost += inputCost(args);
    }
  }

  async #authenticate(token: string): Promise<void> {
    this.#token = "verifying";
    try {
      const claims = await this.#owner.verify(token);
      if (this.#isClosed) return;
      // No revocation can come between this check and the connection's registration.
      if (!claims) this.#refuseToken("invalid");
      else if (this.#owner.isRevoked(claims)) this.#refuseToken("revoked");
      else if (Date.now() >= claims.expiresAt) this.#refuseToken("expired");
      else this.#acceptToken(claims);
    } catch (error) {
      this.#crash(error);
    }
    this.serve();
  }

  #refuseToken(problem: TokenProblem): void {
    this.#token = "awaited";
    this.#output.push("token", problem);
    if (++this.#refusedTokens > MAX_REFUSED_TOKENS) this.end(`WRONGPASS the token is ${problem}`);
  }

  #acceptToken(claims: Claims): void {
    const previous = this.#access;
    // Keys and channels were checked against the previous scope, so another scope needs a new connection.
    if (previous && accessOf(previous.claims) !== accessOf(claims)) return this.end(RECONNECT);
    const refusal = previous ? undefined : this.#owner.refuse(claims);
    if (refusal) return this.end(refusal);
    this.#access = { ...(previous ?? this.#owner.join(this, claims)), claims };
    this.#cancelTimeout?.();
    this.#token = "accepted";
    this.#refusedTokens = 0;
    this.#output.push("ready", this.#owner.allowsHeartbeats ? "1" : "0");
  }

  changed(key: string): void {
    this.#changedKeys.add(key);
    this.#owner.schedule(this);
  }

  published(push: Uint8Array): void {
    if (this.#isClosed) return;
    this.#messageBytes += push.length;
    if (this.#messageBytes <= limits.MAX_QUEUED_MESSAGE_BYTES) {
      this.#messages.push(push);
      this.#owner.budget.retainMessage(push);
    } else this.#failure = `LIMIT more than ${limits.MAX_QUEUED_MESSAGE_BYTES} bytes of messages are waiting`;
    this.#owner.schedule(this);
  }

  interrupted(): void {
    this.#failure = RECONNECT;
    this.#owner.schedule(this);
  }

  /** Sends as much as the token and the client's pace allow. */
  serve(): void {
    if (this.#failure) this.end(this.#failure);
    if (this.#isClosed) return;
    try {
      while (this.#hasWork && this.#token === "accepted" && !this.#output.isFull) {
        if (Date.now() >= this.claims!.expiresAt) this.#refuseToken("expired");
        else this.#sendNext();
      }
      if (this.#isClosed) return;
      this.#chargeInput(this.#requestCost + inputCost(this.#reader.partialRequest));
      const { budget } = this.#owner;
      const hasBacklog = this.#chargedInput > 0 || this.#messages.length > 0;
      if (hasBacklog && budget.isExceeded) return this.end(budget.refusal);
      this.#save();
      this.#output.flush();
    } catch (error) {
      this.#crash(error);
    }
  }

  #chargeInput(cost: number): void {
    this.#owner.budget.addWaiting(cost - this.#chargedInput);
    this.#chargedInput = cost;
  }

  #takeMessages(): Uint8Array[] {
    for (const push of this.#messages) this.#owner.budget.releaseMessage(push);
    this.#messageBytes = 0;
    return this.#messages.splice(0);
  }

  get #hasWork(): boolean {
    return this.#changedKeys.size + this.#messages.length + this.#requests.length > 0;
  }

  #sendNext(): void {
    const [key] = this.#changedKeys;
    if (key !== undefined) {
      this.#changedKeys.delete(key);
      const push = this.#access!.interests.pushFor(key);
      if (push) this.#output.add(push);
    } else if (this.#messages.length > 0) {
      for (const push of this.#takeMessages()) this.#output.add(push);
    } else {
      const args = this.#requests.shift()!;
      this.#requestBytes -= sizeOf(args);
      this.#requestCost -= inputCost(args);
      this.#output.add(this.#run(args));
    }
  }

  #run(args: readonly Uint8Array[]): Uint8Array {
    const { interests, rate } = this.#access!;
    // A client that could not release a key or channel would run into their limits.
    if (/^un(?:follow|subscribe)$/.test(word(args[0]))) return interests.run(args);
    if (rate.isExhausted) return RATE_EXCEEDED;
    const reply = interests.run(args);
    const wasOversized = isError(reply) && textOf(reply).startsWith("-LIMIT the reply");
    rate.spend(wasOversized ? limits.OVERSIZED_REPLY_COST : 1 + Math.floor(reply.length / limits.BYTES_PER_UNIT));
    return reply;
  }

  /** Waiting work is not saved. If the object hibernates with some, the client reconnects and reads everything again. */
  #save(): void {
    const isRestorable = this.#token === "accepted" && !this.#hasWork && !this.#reader.hasPartialRequest;
    const { claims, interests } = this.#access ?? {};
    if (isRestorable !== this.#isSaved || (isRestorable && interests!.hasChanged))
      this.#transport.save?.(isRestorable ? JSON.stringify([claims, interests!.save()]) : null);
    this.#isSaved = isRestorable;
  }

  /** Asks whether the client is still there, and closes the connection if an earlier question got no answer. */
  probe(): void {
    if (this.#output.isUnresponsive) return this.end(RECONNECT);
    this.#output.ask();
    this.#output.flush();
  }

  revoke(): void {
    this.#output.push("token", "revoked");
    this.end("WRONGPASS the token is revoked");
  }

  #crash(error: unknown): void {
    this.#owner.report(error);
    this.end("TRYAGAIN the database failed");
  }

  /** Closes the connection, and tells the client why. */
  end(error: string): void {
    if (this.#isClosed) return;
    this.close();
    this.#output.push("error", error);
    this.#output.flush();
    this.#transport.close();
  }

  drained(): void {}

  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#cancelTimeout?.();
    this.#chargeInput(0);
    this.#takeMessages();
    this.#owner.leave(this);
    this.#access?.interests.clear();
  }
}

/** Input for which the connection is closed. */
class Violation extends Error {}
