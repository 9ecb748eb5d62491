// Makes a cache's invalidations take effect without an engine, in all tabs and on later visits.
//
// Every invalidation is announced, for the values that other tabs hold in memory. Without an engine, it is also recorded.
// A tab sends no command to a new leader until the records have been run. Running one twice only causes a miss.
import type { Args, Invalidation, InvalidationLog } from "../client/core/endpoint.js";
import { warnOnce } from "../errors/options.js";
import { unthrottledSleep } from "../timing/unthrottled.js";
import type { Clearing } from "./clearing.js";
import { runDirectly } from "./direct.js";
import { generationOf, type InvalidationRecord, InvalidationRecords, type Target } from "./invalidation-records.js";
import type { Member, User } from "./member.js";
import type { Place } from "./place.js";
import { newId, type Notice, type Preview } from "./protocol.js";

/** A follower leaves the records to the leader for about a second. A leader in a worker cannot read them. */
const LEADER_CHECKS = 50;
const CHECK_INTERVAL_MS = 20;

export class Invalidations implements User, InvalidationLog {
  readonly listeners = new Set<(invalidation: Invalidation) => void>();
  mayHaveMissed = false;
  readonly #member: Member;
  readonly #clearing: Clearing;
  readonly #records: InvalidationRecords;
  #isOpen = false;
  #running: { place: Place; done: Promise<void> } | undefined;

  /** It must become a user of the member after those that tell `clearing` the generation, and before any endpoint. */
  constructor(name: string, member: Member, clearing: Clearing) {
    this.#member = member;
    this.#clearing = clearing;
    this.#records = new InvalidationRecords(name);
    member.users.add(this);
    clearing.listeners.add(() => this.#erase((generation) => clearing.hasEnded(generation)));
  }

  get hasEngine(): boolean {
    return this.#member.place !== undefined;
  }

  /** Set while commands have to wait for the records. It never rejects. */
  get running(): Promise<void> | undefined {
    return this.#running && this.#running.place === this.#member.place ? this.#running.done : undefined;
  }

  announce(invalidation: Invalidation): void {
    this.#member.say({ say: "invalidated", invalidation });
    this.#tellListeners(invalidation);
  }

  record(invalidation: Invalidation): boolean {
    const { database, keys, pattern } = invalidation;
    const targets = keys.map((key): Target => [database, key]);
    if (pattern !== undefined) targets.push([database, pattern, true]);
    const value = `${newId()} ${this.#clearing.generation}`;
    const records = targets.map((target): InvalidationRecord => [JSON.stringify(target), value]);
    const isStored = this.#records.store(records);
    this.#member.say({ say: "invalidated", invalidation, records, isStored });
    this.#tellListeners(invalidation);
    void this.#runRecords();
    return isStored;
  }

  heard(notice: Notice): void {
    if (notice.say !== "invalidated") return;
    const { invalidation, records, isStored } = notice;
    this.#tellListeners(invalidation);
    if (!records) return;
    // A write to localStorage may reach another process later than this notice.
    if (!isStored || !this.#records.hasStorage || this.#member.isLeader) this.#records.remember(records);
    void this.#runRecords();
  }

  previewed(preview: Preview | undefined): void {
    if (preview) this.#open();
    else this.mayHaveMissed = true;
  }

  moved(): void {
    this.#open();
    void this.#runRecords();
  }

  lost(): void {}

  failed(): void {}

  /** Erases the records that a sign-out in a worker has left. */
  #open(): void {
    const current = this.#clearing.generation;
    if (this.#isOpen || current === undefined) return;
    this.#isOpen = true;
    this.#erase((generation) => generation !== current);
  }

  #erase(isObsolete: (generation: string) => boolean): void {
    this.#records.remove(this.#records.all().filter((record) => isObsolete(generationOf(record))));
  }

  #tellListeners(invalidation: Invalidation): void {
    for (const listener of Array.from(this.listeners)) listener(invalidation);
  }

  async #runRecords(): Promise<void> {
    const { place } = this.#member;
    if (!place || this.running || this.#records.all().length === 0) return;
    const { promise: done, resolve: finish } = Promise.withResolvers<void>();
    const running = (this.#running = { place, done });
    try {
      await this.#waitForLeader(place);
      // More may be recorded meanwhile.
      while (this.#records.all().length > 0) await this.#runOn(place, this.#records.all());
    } catch (error) {
      // The records remain for the next leader.
      if (this.#member.place === place) warnOnce(`a cache's invalidations are not stored yet: ${String(error)}`);
    }
    if (this.#running === running) this.#running = undefined;
    finish();
  }

  async #waitForLeader(place: Place): Promise<void> {
    const member = this.#member;
    if (member.isLeader) return;
    for (let checks = 0; checks < LEADER_CHECKS && member.place === place && this.#records.all().length > 0; checks++)
      await unthrottledSleep(CHECK_INTERVAL_MS);
  }

  async #runOn(place: Place, records: readonly InvalidationRecord[]): Promise<void> {
    const run = (commands: readonly Args[]) => runDirectly(this.#member, place, commands);
    const deletions: Args[] = [];
    for (const [target] of records) {
      const [database, name, isPattern] = JSON.parse(target) as Target;
      const select = ["SELECT", database];
      const matches = isPattern ? ((await run([select, ["KEYS", name]]))[1] as string[]) : [];
      // `name` keeps the command valid if a pattern matches nothing.
      deletions.push(select, ["DEL", name, ...matches]);
    }
    await run(deletions);
    if (place.isLossy) await place.durable();
    this.#records.remove(records);
  }
}
