// Detects that point-in-time recovery has restored the map, but not all shards.
//
// A restored map and restored shards agree with each other, and would accept writes to slots that other shards still
// serve. So once per wake, the map asks shards for their tables. While one has confirmed a later table than the map's,
// the map hands out that table instead of its own. The earlier layout returns only when the restore is complete.
import type { ReportOf } from "./map-recovery.js";
import { shardsOf, type SlotTable } from "./table.js";

/** This limits the requests per wake. A resharding involves nearly every shard, so one unrestored shard among them suffices. */
const MAX_ASKED = 16;

/** The shards are asked again after this long if one was ahead of the map, or did not answer. */
const RECHECK_MS = 1_000;

/** The shards to ask about a table: its own, evenly sampled, and the first one that a later resharding would add. */
function witnessesOf(table: SlotTable): number[] {
  const shards = shardsOf(table);
  const step = Math.max(1, (shards.length - 1) / (MAX_ASKED - 1));
  const sample = Array.from({ length: Math.min(shards.length, MAX_ASKED) }, (_, at) => shards[Math.round(at * step)]!);
  return [...sample, shards.at(-1)! + 1];
}

export interface MapCheckHost {
  /** The map's own table. */
  table(): SlotTable;
  readonly reportOf: ReportOf;
  now(): number;
}

export class MapCheck {
  readonly #host: MapCheckHost;
  /** A table that a shard has, and that is later than the map's. */
  #later: SlotTable | undefined;
  /** When the shards must be asked again. */
  #dueAt = -Infinity;
  #pending: Promise<void> | undefined;

  constructor(host: MapCheckHost) {
    this.#host = host;
  }

  /** Records that the map has just taken its table from the shards. */
  skip(): void {
    this.#dueAt = Infinity;
  }

  /** Returns a later table than the map's, if a shard has one. Asks the shards only if that is due. */
  async laterTable(): Promise<SlotTable | undefined> {
    if (this.#pending) await this.#pending;
    else if (this.#host.now() >= this.#dueAt) await this.#check([]);
    return this.#later;
  }

  /** The same, but shards that did not answer are not asked again. Migration retries them with its own backoff. */
  async laterTableForMoves(): Promise<SlotTable | undefined> {
    return this.#dueAt === -Infinity || this.#later ? this.laterTable() : undefined;
  }

  /** Asks the shards now, including those that a `planned` table adds. */
  async refresh(planned?: SlotTable): Promise<SlotTable | undefined> {
    while (this.#pending) await this.#pending;
    await this.#check(planned ? witnessesOf(planned) : []);
    return this.#later;
  }

  #check(others: readonly number[]): Promise<void> {
    return (this.#pending = this.#ask(others).finally(() => (this.#pending = undefined)));
  }

  async #ask(others: readonly number[]): Promise<void> {
    const asked = new Set<number>();
    let later: SlotTable | undefined;
    let isComplete = true;
    for (let next = [...witnessesOf(this.#host.table()), ...others]; next.length > 0;) {
      const shards = [...new Set(next)];
      for (const shard of shards) asked.add(shard);
      // An unreachable shard must not stop the others from waking.
      const failed = () => void (isComplete = false);
      const reports = await Promise.all(shards.map((shard) => this.#host.reportOf(shard).catch(failed)));
      // The map may have committed a move meanwhile.
      const { epoch } = this.#host.table();
      for (const report of reports)
        if (report && report.confirmedEpoch > epoch && report.table.epoch > (later?.epoch ?? epoch))
          later = report.table;
      next = later ? witnessesOf(later).filter((shard) => !asked.has(shard)) : [];
    }
    // The shard that had the later table may be among those that did not answer.
    if (isComplete || (later?.epoch ?? -1) > (this.#later?.epoch ?? -1)) this.#later = later;
    this.#dueAt = isComplete && !later ? Infinity : this.#host.now() + RECHECK_MS;
  }
}
