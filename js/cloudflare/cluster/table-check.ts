// Decides when a shard must compare its slot table with the map's before it serves clients.
//
// Point-in-time recovery restarts an object with older storage, and leaves no other trace. A shard that trusted its stored
// table would acknowledge writes to slots that now belong to another shard. So it asks the map once after each wake, and
// serves nothing until it has the answer.
import { asStartFailure } from "../rpc.js";
import { RECHECK_MS } from "./provisional.js";
import type { Shard, ShardHost } from "./shard.js";

/** The delays before the second and third attempt to reach the map. */
const RETRY_DELAYS_MS = [50, 250];

/** An attempt that fails later than this is not repeated, so that the client gets the error before its own timeout. */
const RETRY_WITHIN_MS = 1_000;

export class TableCheck {
  readonly #shard: Shard;
  readonly #clock: Pick<ShardHost, "now" | "pause">;
  /** When the latest check ended, or a background check began. Undefined until the first one has succeeded. */
  #checkedAt: number | undefined;
  #pending: Promise<void> | undefined;
  #invalidations = 0;

  /** @param isCurrent whether the shard has just been created, with a table from the map */
  constructor(shard: Shard, clock: Pick<ShardHost, "now" | "pause">, isCurrent: boolean) {
    this.#shard = shard;
    this.#clock = clock;
    if (isCurrent) this.#checkedAt = clock.now();
  }

  /**
   * Returns a promise if a client must wait for the map. All clients share it, so that their calls stay in order.
   *
   * @param epoch of the client's table, or -1 if it has none
   */
  beforeServing(epoch = -1): Promise<void> | undefined {
    if (this.#pending) return this.#pending;
    if (this.#checkedAt === undefined) return this.#check();
    const shard = this.#shard;
    if (!shard.isProvisional) return undefined;
    const isDue = this.#clock.now() - this.#checkedAt >= RECHECK_MS;
    const mayBeRestored = epoch >= 0 && epoch < shard.table.epoch;
    if (shard.hasProvisionalSlots) return isDue || mayBeRestored ? this.#check() : undefined;
    // This is normal after a resharding, and the shard's own slots are not in doubt, so the client need not wait.
    if (isDue && mayBeRestored) {
      this.#checkedAt = this.#clock.now();
      shard.checkTable().catch(() => {});
    }
    return undefined;
  }

  /** Stops serving until the map has answered a new request. The map calls this before a restore takes effect. */
  invalidate(): void {
    this.#invalidations++;
    this.#checkedAt = undefined;
  }

  /** Like {@link beforeServing}, for a call from another object of the cluster. Its table is older if it is late, or the map was restored. */
  beforePeerCall(epoch: number): Promise<void> | undefined {
    return this.#shard.isProvisional && epoch < this.#shard.table.epoch ? this.#check() : undefined;
  }

  /**
   * The same for a pull. A new export makes the target delete its keys, so the attempts that a restored source has
   * forgotten must be withdrawn first.
   */
  beforeExporting(epoch: number): Promise<void> | undefined {
    return this.#checkedAt === undefined ? this.#check() : this.beforePeerCall(epoch);
  }

  #check(): Promise<void> {
    return (this.#pending ??= this.#askMap().finally(() => (this.#pending = undefined)));
  }

  async #askMap(): Promise<void> {
    const start = this.#clock.now();
    for (let attempt = 0; ; attempt++) {
      try {
        // A reply that was on its way during an invalidation may be out of date.
        for (let seen; seen !== this.#invalidations;) {
          seen = this.#invalidations;
          await this.#shard.checkTable(attempt > 0);
        }
        this.#checkedAt = this.#clock.now();
        return;
      } catch (cause) {
        const delay = this.#clock.now() - start < RETRY_WITHIN_MS ? RETRY_DELAYS_MS[attempt] : undefined;
        // Cloudflare advises against retrying a call to an overloaded object.
        if (delay === undefined || (cause as { overloaded?: boolean }).overloaded) throw this.#unavailable(cause);
        await this.#clock.pause(delay);
      }
    }
  }

  /** Clients know that a start failure has changed nothing, and their subscriptions keep reconnecting after one. */
  #unavailable(cause: unknown): unknown {
    const message = `CLUSTERDOWN shard ${this.#shard.index} cannot check its slots with the cluster's map (${String(cause)})`;
    return asStartFailure(new Error(message, { cause }));
  }
}
