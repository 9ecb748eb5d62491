// Detects that point-in-time recovery has restored the map, but not all shards.
//
// A restored map and restored shards agree with each other, and would accept writes to slots that other shards still
// serve. So once per wake, the map asks some shards for their tables. While one has confirmed a later table than the map's,
// the map hands out that table instead of its own. The earlier layout returns only when the restore is complete.
//
// For an operator, and before a resharding, the map audits all shards. That changes no routing.
import { removedShards, type Report, type ReportOf } from "./map-recovery.js";
import { RECHECK_MS } from "./provisional.js";
import { shardsOf, type SlotTable } from "./table.js";

/** This limits the requests per wake. A resharding involves nearly every shard, so one unrestored shard among them suffices. */
const MAX_ASKED = 16;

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
  pause(milliseconds: number): Promise<void>;
  now(): number;
}

/** The shards that have a later table than the map, and those that did not answer. */
export interface Audit {
  readonly ahead: readonly number[];
  readonly silent: readonly number[];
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
    [this.#later, this.#dueAt] = [undefined, Infinity];
  }

  /** Returns a later table than the map's, if a shard has one. Asks the shards only if that is due. */
  async laterTable(): Promise<SlotTable | undefined> {
    await (this.#pending ?? (this.#host.now() >= this.#dueAt && this.#check()));
    return this.#later;
  }

  /** The same, but shards that did not answer are not asked again. Migration retries them with its own backoff. */
  async laterTableForMoves(): Promise<SlotTable | undefined> {
    return this.#dueAt === -Infinity || this.#later ? this.laterTable() : undefined;
  }

  /** The same, but always asks. */
  async refresh(): Promise<SlotTable | undefined> {
    while (this.#pending) await this.#pending;
    await this.#check();
    return this.#later;
  }

  /** Asks all shards of the map's table, the first `count` in any case, and any further ones that store something. */
  async audit(count = 0): Promise<Audit> {
    const reports = new Map<number, Report | undefined>();
    const silent: number[] = [];
    const ask: ReportOf = async (shard) => {
      reports.set(shard, await this.#host.reportOf(shard).catch(() => void silent.push(shard)));
      return reports.get(shard);
    };
    const length = Math.max(count, shardsOf(this.#host.table()).at(-1)! + 1);
    await Promise.all([...Array.from({ length }, (_, shard) => ask(shard)), removedShards(length, ask)]);
    const { epoch } = this.#host.table();
    const ahead = [...reports].filter(([, report]) => report && report.confirmedEpoch > epoch).map(([shard]) => shard);
    return { ahead: ahead.sort((a, b) => a - b), silent: silent.sort((a, b) => a - b) };
  }

  #check(): Promise<void> {
    return (this.#pending = this.#ask().finally(() => (this.#pending = undefined)));
  }

  async #ask(): Promise<void> {
    const asked = new Set<number>();
    let later: SlotTable | undefined;
    let isComplete = true;
    /** The highest epoch of a provisional table that a shard is serving by. */
    let leased = -1;
    for (let shards = witnessesOf(this.#host.table()); shards.length > 0;) {
      for (const shard of shards) asked.add(shard);
      // An unreachable shard must not stop the others from waking.
      const failed = () => void (isComplete = false);
      const reports = await Promise.all(shards.map((shard) => this.#host.reportOf(shard).catch(failed)));
      // The map may have committed a move meanwhile.
      const { epoch } = this.#host.table();
      for (const { table, confirmedEpoch, hasLease } of reports.filter((report) => report !== undefined)) {
        if (confirmedEpoch > epoch && table.epoch > (later?.epoch ?? epoch)) later = table;
        if (hasLease) leased = Math.max(leased, table.epoch);
      }
      shards = later ? witnessesOf(later).filter((shard) => !asked.has(shard)) : [];
    }
    // The shard that had the later table may be among those that did not answer.
    if (!isComplete && (later?.epoch ?? -1) < (this.#later?.epoch ?? -1)) later = this.#later;
    // No shard may return to an earlier layout while another still serves the later one without asking.
    if (leased > (later ?? this.#host.table()).epoch) await this.#host.pause(RECHECK_MS);
    this.#later = later;
    this.#dueAt = isComplete && !later ? Infinity : this.#host.now() + RECHECK_MS;
  }
}
