// The backend of an async client for a fixed list of endpoints, each of which owns an equal range of hash slots.
import { word } from "../marks.js";
import { slotOf } from "../scatter.js";
import type { Args, Endpoint } from "./endpoint.js";
import { newResp2Session, SessionExecutor } from "./executor.js";
import { Pool } from "./pool.js";
import { FanOut, ShardedExecutor, type Topology } from "./sharded.js";

const SLOTS = 16384;

/** The first and last slot of each shard. */
export function slotRanges(shards: number): [first: number, last: number][] {
  const first = (shard: number) => Math.ceil((shard * SLOTS) / shards);
  return Array.from({ length: shards }, (_, shard) => [first(shard), first(shard + 1) - 1]);
}

export function fixedTopology(endpoints: readonly Endpoint[]): Topology<Pool> {
  const pools = endpoints.map((endpoint) => new Pool(endpoint));
  const owner = (slot: number) => pools[Math.floor((slot * pools.length) / SLOTS)]!;
  return {
    owner,
    all: () => pools,
    pool: (pool) => pool,
    pipelines: new Map(),
    subscription(args): Endpoint {
      // Keyspace notifications come from any shard.
      const targets = () => (word(args[0]) === "ssubscribe" ? [owner(slotOf(args) ?? 0)] : pools);
      const route = () => ({ parts: targets().map(({ endpoint }) => [endpoint, args] as const) });
      const { name, commandTimeout = Infinity } = endpoints[0]!;
      return { name, commandTimeout, open: (events) => new FanOut(events, route) };
    },
  };
}

export class FixedShardsExecutor extends ShardedExecutor<Pool> {
  protected readonly topology: Topology<Pool>;
  readonly #onClose: (() => Promise<void>) | undefined;

  /** The first client's `onClose` closes the shards. */
  constructor(topology: Topology<Pool>, onClose?: () => Promise<void>) {
    super(topology);
    this.topology = topology;
    this.#onClose = onClose;
  }

  async durable(): Promise<void> {
    this.#flush();
    await Promise.all(this.topology.all().map(({ endpoint }) => endpoint.durable!()));
  }

  /** Includes the requests of the other clients of these shards. */
  #flush(): void {
    for (const pool of this.topology.all()) pool.flush();
  }

  client(): FixedShardsExecutor {
    return new FixedShardsExecutor(this.topology);
  }

  resp2(): FixedShardsExecutor {
    return new Resp2ShardsExecutor(this.topology, this.auth);
  }

  override async close(): Promise<void> {
    if (this.isClosed) return;
    this.#flush();
    // Closing the shards disconnects their other clients too.
    const cancelled = this.#onClose ? this.topology.all().flatMap((pool) => pool.cancelCalls() ?? []) : [];
    await Promise.all([super.close(), ...cancelled, this.#onClose && this.pipelinesFinished()]);
    await this.#onClose?.();
  }
}

class Resp2ShardsExecutor extends FixedShardsExecutor {
  readonly #auth: Args | undefined;

  constructor(topology: Topology<Pool>, auth: Args | undefined) {
    super(topology);
    this.#auth = auth;
  }

  protected override newExecutor(pool: Pool): SessionExecutor {
    return new SessionExecutor(pool, newResp2Session(pool, 0, this.#auth));
  }
}
