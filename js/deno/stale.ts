// The `maxStale` option: a layer over the client core that answers reads from this instance's memory.
import type { ClientTraits } from "../client/backend.js";
import type { Args } from "../client/core/endpoint.js";
import { newSession, onlyReply, SessionExecutor } from "../client/core/executor.js";
import { FixedShardsExecutor } from "../client/core/fixed-shards.js";
import type { Pool } from "../client/core/pool.js";
import { isRepeatable, isStateful } from "../client/core/traits.js";
import { membersOf } from "../client/names.js";
import { ReplyError } from "../errors/index.js";
import { thrownFor } from "../errors/oversized.js";
import { KEY_READS } from "../generated/reads.js";
import type { Reply } from "../resp/codec.js";
import { slotsOf } from "./replica.js";
import type { Shard } from "./shard.js";

/** Stands for the slots of a command that names no keys. */
const ANY_SLOT = -1;

/** A cache then reads before it tries to take a lock, because a request that may write always goes to KV. */
const TRAITS: ClientTraits = { reads: "nearby", readsLag: true };

const readsNamedKeys = membersOf(KEY_READS);

/** One client's view of a shard. A read waits only for the client's own earlier commands that may change its keys. */
export class StaleExecutor extends SessionExecutor {
  /** The number of unanswered writes for each hash slot. */
  readonly #writes = new Map<number, number>();
  /** Whether a command such as SELECT or MULTI was sent since the session was last known to be settled. */
  #mayBeUnsettled = false;

  override get traits(): ClientTraits {
    return TRAITS;
  }

  override run(args: Args, binary: boolean): Promise<Reply> {
    const reply = this.#read([args], binary)?.[0];
    if (reply === undefined) return this.#send([args], false, binary).then(onlyReply);
    return reply instanceof ReplyError ? Promise.reject(thrownFor(reply)) : Promise.resolve(reply);
  }

  override request(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    const replies = atomic ? undefined : this.#read(commands, binary);
    return replies ? Promise.resolve(replies) : this.#send(commands, atomic, binary);
  }

  #send(commands: readonly Args[], atomic: boolean, binary: boolean): Promise<Reply[]> {
    this.#mayBeUnsettled ||= commands.some(isStateful);
    const slots = commands
      .filter((args) => !isRepeatable(args))
      .map(slotsOf)
      .flatMap((named) => (named.length > 0 ? named : ANY_SLOT));
    const sent = super.request(commands, atomic, binary);
    this.#count(slots, 1);
    const uncount = () => this.#count(slots, -1);
    sent.then(uncount, uncount);
    return sent;
  }

  override client(): StaleExecutor {
    return new StaleExecutor(this.pool, newSession(this.pool, "exclusive"));
  }

  #count(slots: readonly number[], change: number): void {
    for (const slot of slots) {
      const count = (this.#writes.get(slot) ?? 0) + change;
      if (count > 0) this.#writes.set(slot, count);
      else this.#writes.delete(slot);
    }
  }

  #read(commands: readonly Args[], binary: boolean): Reply[] | undefined {
    this.#mayBeUnsettled &&= !this.isSettled;
    if (this.#mayBeUnsettled || this.session.isClosed || !commands.every(readsNamedKeys)) return undefined;
    const writes = this.#writes;
    const isWritten = (args: Args) => slotsOf(args).some((slot) => writes.has(slot));
    if (writes.size > 0 && (writes.has(ANY_SLOT) || commands.some(isWritten))) return undefined;
    return (this.pool.endpoint as Shard).readStale(this.database, commands, binary);
  }
}

export class StaleShardsExecutor extends FixedShardsExecutor {
  /** A write brings only its own shard up to date. */
  readonly traits: ClientTraits = {
    ...TRAITS,
    requireFreshReads: () => {
      for (const { endpoint } of this.topology.all()) (endpoint as Shard).requireFreshReads();
    },
  };

  protected override newExecutor(pool: Pool): SessionExecutor {
    return new StaleExecutor(pool);
  }

  /** A read of one key needs no splitting, which would take longer than the read. */
  override run(args: Args, binary: boolean): Promise<Reply> {
    const slots = this.isClosed || !readsNamedKeys(args) ? [] : slotsOf(args);
    if (slots.length !== 1) return super.run(args, binary);
    return this.at(this.topology.owner(slots[0]!)).run(args, binary);
  }

  override client(): StaleShardsExecutor {
    return new StaleShardsExecutor(this.topology);
  }
}
