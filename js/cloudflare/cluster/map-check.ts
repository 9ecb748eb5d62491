// Keeps a cluster on one layout while point-in-time recovery restores its objects one by one.
//
// No table reaches a shard before the witness has stored it, and no epoch is used twice. So a map that wakes with an epoch
// that the witness has left behind was restored. It then asks every shard that has ever been used:
//
//   - If one still has the layout in use, the restore is incomplete. The map hands out the witness's table.
//   - Otherwise, if one does not answer, the map hands out no table, because either layout could lose writes.
//   - Otherwise it makes all shards wait for the map, and gives its own table to the witness. The restore takes effect.
import { ReplyError } from "../../errors/index.js";
import { removedShards, type Report, type ReportOf } from "./map-recovery.js";
import { awaitingShards } from "./restore-messages.js";
import { rangesOf, shardsOf, type SlotTable } from "./table.js";
import type { WitnessRecord, WitnessUpdate } from "./witness.js";

const extentOf = (table: SlotTable) => shardsOf(table).at(-1)! + 1;

export interface MapCheckHost {
  /** The map's own table. */
  table(): SlotTable;
  /** Whether the map's state was written by a release without a witness. */
  predatesWitness(): boolean;
  readonly reportOf: ReportOf;
  /** Makes a shard ask the map before it serves another command. */
  recheck(shard: number): Promise<void>;
  /** Reads the witness, after applying `update`. */
  witness(update?: WitnessUpdate): Promise<WitnessRecord | undefined>;
}

/** The answers of all shards. */
export interface Audit {
  /** The reports of the shards that store something. */
  readonly reports: ReadonlyMap<number, Report>;
  /** The shards whose layout does not fit the map's. */
  readonly mismatched: readonly number[];
  readonly silent: readonly number[];
}

export class MapCheck {
  readonly #host: MapCheckHost;
  #record: WitnessRecord | undefined;
  /** The map's table is known to be the one in use. A restore restarts the map, so this stays true. */
  #isCurrent = false;
  /** The shards that the restore had not reached at the latest audit. */
  #unrestored: readonly number[] = [];
  /** A shard that has made the latest check fail. */
  #silent: number | undefined;
  #checking: Promise<SlotTable | undefined> | undefined;
  #publishing: Promise<void> | undefined;

  constructor(host: MapCheckHost) {
    this.#host = host;
  }

  get hasRecord(): boolean {
    return this.#record !== undefined;
  }

  get unrestored(): readonly number[] {
    return this.#unrestored;
  }

  /** Reads the witness. */
  async read(): Promise<WitnessRecord | undefined> {
    return (this.#record = await this.#host.witness());
  }

  /** Records that the map has just taken its table from the shards, after {@link read}. */
  rebuilt(): void {
    this.#isCurrent = !this.#record || this.#follows(this.#record);
  }

  /** Raises the epoch of a new table above those that a restore has undone. */
  withUnusedEpoch(table: SlotTable): SlotTable {
    return { ...table, epoch: Math.max(table.epoch, (this.#record?.highestEpoch ?? -1) + 1) };
  }

  /** Returns the table in use if a restore is incomplete, and undefined if the map's own is in use. */
  async tableDuringRestore(): Promise<SlotTable | undefined> {
    if (this.#isCurrent) return undefined;
    return (this.#checking ??= this.#check().finally(() => (this.#checking = undefined)));
  }

  /** Returns the map's table once the witness has stored it. No restore may be in progress. */
  async publishedTable(): Promise<SlotTable> {
    const table = this.#host.table();
    while ((this.#record?.highestEpoch ?? -1) < table.epoch)
      await (this.#publishing ??= this.#write(this.#host.table()).finally(() => (this.#publishing = undefined)));
    return table;
  }

  /** Asks all shards that have been used, and the first `count` in any case. Without a record, it searches for them. */
  async audit(count = 0): Promise<Audit> {
    const reports = new Map<number, Report>();
    const mismatched: number[] = [];
    const silent: number[] = [];
    const ask: ReportOf = async (shard) => {
      const report = await this.#host.reportOf(shard).catch(() => void silent.push(shard));
      if (report) reports.set(shard, report);
      if (!silent.includes(shard) && this.#isMismatched(shard, report)) mismatched.push(shard);
      return report;
    };
    const length = Math.max(count, extentOf(this.#host.table()), this.#record?.extent ?? 0);
    await Promise.all([
      ...Array.from({ length }, (_, shard) => ask(shard)),
      this.#record ? undefined : removedShards(length, ask),
    ]);
    return { reports, mismatched, silent };
  }

  #isMismatched(shard: number, report: Report | undefined): boolean {
    const [own, record] = [this.#host.table(), this.#record];
    if (report && report.confirmedEpoch > own.epoch) return true;
    if (!record || this.#follows(record) || own.epoch < record.table.epoch) return false;
    // A restore is being undone, so the map has the higher epoch. A shard is behind if it has yet to get its slots back.
    const ranges = String(report?.confirmedRanges ?? []);
    const hasCurrentSlots = ranges === String(rangesOf(record.table, shard));
    return hasCurrentSlots && ranges !== String(rangesOf(own, shard)) && report?.table.epoch !== own.epoch;
  }

  #requireAnswers(silent: readonly number[]): void {
    this.#silent = silent[0];
    if (silent.length > 0) throw new ReplyError(`ERR ${awaitingShards(silent)}`);
  }

  /** Whether the map has the witness's table, or one that it has yet to publish. */
  #follows({ table, highestEpoch }: WitnessRecord): boolean {
    const { epoch } = this.#host.table();
    return epoch === table.epoch || epoch > highestEpoch;
  }

  async #write(table: SlotTable, options?: Partial<WitnessUpdate>): Promise<void> {
    this.#record = await this.#host.witness({ table, extent: extentOf(table), ...options });
  }

  async #check(): Promise<SlotTable | undefined> {
    // Shards keep asking, and one request is enough to show that nothing has changed.
    const [silent, unrestored] = [this.#silent, this.#unrestored[0]];
    if (silent !== undefined) await this.#host.reportOf(silent).catch(() => this.#requireAnswers([silent]));
    if (unrestored !== undefined) {
      const answer = this.#host.reportOf(unrestored).then((report) => this.#isMismatched(unrestored, report));
      if (await answer.catch(() => false)) return this.#record!.table;
    }
    [this.#silent, this.#unrestored] = [undefined, []];
    if (!(await this.read())) await this.#createRecord();
    while (!this.#follows(this.#record!)) {
      const { table, extent, revision } = this.#record!;
      const audit = await this.audit();
      this.#unrestored = audit.mismatched;
      if (audit.mismatched.length > 0) return table;
      this.#requireAnswers(audit.silent);
      await this.#recheck([...Array(extent).keys()]);
      await this.#write(this.#host.table(), { replaces: revision });
    }
    this.#isCurrent = true;
    return undefined;
  }

  /** The shards' requests wait for the check in progress, so none of them serves a layout that another has given up. */
  async #recheck(shards: readonly number[]): Promise<void> {
    const results = await Promise.allSettled(shards.map((shard) => this.#host.recheck(shard)));
    this.#requireAnswers(shards.filter((_, at) => results[at]!.status === "rejected"));
  }

  /** The witness is empty after an upgrade, or if its storage was deleted. It gets the newest table that any object has. */
  async #createRecord(): Promise<void> {
    const { reports, silent } = await this.audit();
    // An upgrade must not stop a cluster in which one shard is out of order.
    if (!this.#host.predatesWitness()) this.#requireAnswers(silent);
    const tables = [this.#host.table(), ...Array.from(reports.values(), ({ table }) => table)];
    const newest = tables.reduce((newest, table) => (table.epoch > newest.epoch ? table : newest));
    const extent = Math.max(...tables.map(extentOf), ...[...reports.keys(), ...silent].map((shard) => shard + 1));
    await this.#write(newest, { extent });
  }
}
