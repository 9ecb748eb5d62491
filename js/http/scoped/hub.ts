// The connections with scoped tokens of one database, on any platform: their users, limits and revocations.
import type { Connection, Instance } from "../../database/instance.js";
import { warnOnce } from "../../errors/options.js";
import { SCOPED_PROTOCOL } from "../../resp/scoped-protocol.js";
import { soon } from "../../timing/timers.js";
import type { MemoryAccount } from "../isolate-memory.js";
import { Budget, connectionCost } from "./budget.js";
import { type ConnectionOwner, ScopedConnection, type ScopedTransport } from "./connection.js";
import { ScopedEngine } from "./engine.js";
import { Interests } from "./interests.js";
import { MAX_CONNECTIONS, MAX_CONNECTIONS_PER_USER, type Rate, userRate } from "./limits.js";
import type { Revocation, RevocationStore } from "./revocation.js";
import { NO_SLOT } from "./scope.js";
import { type Claims, MIN_SECRET_LENGTH, verifyToken } from "./token.js";

export interface HubHost {
  readonly instance: Instance;
  readonly revocations: RevocationStore;
  /** The memory that all connections together may hold. Default: no limit. */
  readonly maxBytes?: number;
  /** Counts that memory towards an isolate's, which limits it too. */
  readonly account?: MemoryAccount;
  /** The full token. */
  secret(): string | null | undefined;
  /** Whether this shard of a cluster owns a slot. Undefined outside a cluster. */
  ownsSlot?(slot: number): boolean | undefined;
  /** False if each heartbeat would be billed. */
  allowsHeartbeats?(): boolean;
}

interface User {
  readonly connections: Set<ScopedConnection>;
  readonly rate: Rate;
}

const nameOf = ({ user, id }: Pick<Claims, "user" | "id">): string =>
  user === undefined ? `token ${id}` : `user ${user}`;

export class ScopedHub implements ConnectionOwner {
  readonly name = SCOPED_PROTOCOL;
  readonly budget: Budget;
  readonly #host: HubHost;
  readonly #engine: ScopedEngine;
  readonly #users = new Map<string, User>();
  /** The authenticated connections. */
  readonly #connections = new Map<ScopedConnection, User>();
  #due = new Set<ScopedConnection>();
  /** The number of users at which those without connections are removed. */
  #sweepAt = 0;

  constructor(host: HubHost) {
    this.#host = host;
    this.budget = new Budget(host.maxBytes ?? Infinity, host.account);
    this.#engine = new ScopedEngine(host.instance);
  }

  /** Accepts a connection, whose first request must be its token. */
  connect(transport: ScopedTransport): Connection {
    const connection = new ScopedConnection(this, transport);
    if (!this.#secret) {
      const error = `ERR scoped tokens need the database to have a token of at least ${MIN_SECRET_LENGTH} characters`;
      soon(() => connection.end(error));
    }
    return connection;
  }

  /** Continues a connection after hibernation, or ends it if the budget has become too small for it. */
  restore(transport: ScopedTransport, saved: string): Connection | undefined {
    const connection = new ScopedConnection(this, transport, saved);
    if (this.budget.fits(0)) return connection;
    connection.end(this.budget.refusal);
    return undefined;
  }

  /** Connections are closed here, so that replies and pushes need not consult the store. */
  revoke(revocation: Revocation): void {
    const [user, until] = revocation;
    for (const connection of this.#users.get(nameOf({ user }))?.connections ?? [])
      if (connection.claims!.issuedAt <= until) connection.revoke();
    this.#host.revocations.add(revocation);
  }

  /** Makes the clients of other slots reconnect. */
  retainSlots(isRetained: (slot: number) => boolean): void {
    for (const connection of this.#connections.keys())
      if (!isRetained(connection.claims!.slot)) connection.interrupted();
  }

  get #secret(): string | undefined {
    const secret = this.#host.secret();
    return secret && secret.length >= MIN_SECRET_LENGTH ? secret : undefined;
  }

  get allowsHeartbeats(): boolean {
    return this.#host.allowsHeartbeats?.() ?? true;
  }

  async verify(token: string): Promise<Claims | undefined> {
    const secret = this.#secret;
    return secret === undefined ? undefined : verifyToken(secret, token);
  }

  isRevoked({ user, issuedAt }: Claims): boolean {
    return user !== undefined && issuedAt <= this.#host.revocations.revokedUntil(user);
  }

  refuse(claims: Claims): string | undefined {
    if (this.#host.ownsSlot?.(claims.slot) === false) {
      return claims.slot === NO_SLOT
        ? 'CROSSSLOT on a cluster, the keys of a token must share a hash tag, as in "user:{7}:*"'
        : "TRYAGAIN the token's slot has moved";
    }
    if (this.#connections.size >= MAX_CONNECTIONS)
      return `LIMIT the database has ${MAX_CONNECTIONS} scoped connections`;
    if (!this.budget.fits(connectionCost(claims))) return this.budget.refusal;
    const user = this.#users.get(nameOf(claims));
    if (!user || user.connections.size < MAX_CONNECTIONS_PER_USER) return undefined;
    // Connections that died without notice must not lock their user out.
    for (const connection of user.connections) connection.probe();
    if (user.connections.size < MAX_CONNECTIONS_PER_USER) return undefined;
    return `LIMIT a user can have at most ${MAX_CONNECTIONS_PER_USER} connections`;
  }

  join(connection: ScopedConnection, claims: Claims): { interests: Interests; rate: Rate } {
    if (this.#users.size >= this.#sweepAt) this.#sweep();
    const name = nameOf(claims);
    const user = this.#users.get(name) ?? { connections: new Set(), rate: userRate() };
    this.#users.set(name, user);
    this.#connections.set(connection, user);
    user.connections.add(connection);
    this.budget.addLasting(connectionCost(claims));
    const isSharded = this.#host.ownsSlot?.(claims.slot) !== undefined;
    return { interests: new Interests(this.#engine, this.budget, connection, claims, isSharded), rate: user.rate };
  }

  /** A user's rate outlasts the connections, so that reconnecting does not reset it. */
  #sweep(): void {
    for (const [name, { connections, rate }] of this.#users)
      if (connections.size === 0 && rate.isFull) this.#users.delete(name);
    this.#sweepAt = 2 * this.#users.size + 64;
  }

  leave(connection: ScopedConnection): void {
    this.#connections.get(connection)?.connections.delete(connection);
    if (this.#connections.delete(connection)) this.budget.addLasting(-connectionCost(connection.claims!));
  }

  schedule(connection: ScopedConnection): void {
    if (this.#due.size === 0) soon(() => this.#serveDue());
    this.#due.add(connection);
  }

  #serveDue(): void {
    const due = this.#due;
    this.#due = new Set();
    for (const connection of due) connection.serve();
  }

  report(error: unknown): void {
    if (!this.#host.instance.closed) warnOnce(`a connection with a scoped token failed: ${String(error)}`);
  }
}
