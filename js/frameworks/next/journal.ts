// The journal of a Next.js site: a list of its most recent revalidations, of which each handler holds a copy.
//
// A tag record shows that a tag has changed since someone last looked at it. The journal covers the cases in which
// nobody could look beforehand: the tags of a page that is still rendering, the path tags of other pages that share a
// fetch, and build output. It orders events without clocks. It is a single key, so eviction cannot remove a part of it.
// It is a list rather than a stream because cachelet/slim has no streams.
import { traitsOf } from "../../client/backend.js";
import { randomId } from "../../engine/chance.js";
import type { AsyncClient } from "../../index.js";
import type { Reply } from "../../resp/codec.js";
import { type Command, send, text } from "./store.js";

/** A stale value may be served while it is regenerated. An expired one may not. */
export type Freshness = "fresh" | "stale" | "expired";

export const worst = (all: readonly Freshness[]): Freshness =>
  all.includes("expired") ? "expired" : all.includes("stale") ? "stale" : "fresh";

/** An element of the list, as JSON. */
export interface JournalEvent {
  /** Random. An entry names its position in the journal by this ID. */
  id: string;
  /** The clock of the instance that added the event. */
  time: number;
  /** The tags that were revalidated. */
  tags?: readonly string[];
  /** Until when their entries may be served stale. Without it, they expire at once. */
  staleUntil?: number;
  /** A build that started to serve requests, and when it was built. */
  build?: { id: string; time: number };
  /** Marks the first event in a database that had no earlier journal. */
  isOrigin?: boolean;
}

/** An event in the copy. */
interface Copied extends JournalEvent {
  index: number;
}

export const MAX_EVENTS = 10_000;

/** How many events are read with each request, and how many if those do not reach back to the copy. */
const TAIL = 4;
const LONG_TAIL = 256;

const TOUCH_INTERVAL_MS = 5000;

const parse = (reply: Reply) => (reply as Reply[]).map((item) => JSON.parse(text(item)) as JournalEvent);

export class Journal {
  readonly #key: string;
  readonly #wasUsed: (db: AsyncClient) => Promise<boolean>;
  /** Oldest first. Those before `#first` belong to a list that has been lost, and may be followed by a gap. */
  #events: Copied[] = [];
  #first = 0;
  /** Whether no event has ever preceded `#first`. */
  #isComplete = false;
  readonly #byId = new Map<string, Copied>();
  readonly #byTag = new Map<string, Copied[]>();
  readonly #byBuild = new Map<string, Copied>();
  #loading: Promise<void> | undefined;
  #touchedAt = 0;

  /** `wasUsed` decides whether a missing journal was lost, or never existed. */
  constructor(key: string, wasUsed: (db: AsyncClient) => Promise<boolean>) {
    this.#key = key;
    this.#wasUsed = wasUsed;
  }

  /** The ID of the latest known event. */
  get position(): string | undefined {
    return this.#events.at(-1)?.id;
  }

  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** The command that reads the latest events. Callers send it along with their own, and pass its reply to `update`. */
  tail(count = TAIL): Command {
    return ["LRANGE", this.#key, -count, -1];
  }

  /** Brings the copy up to date, and creates the journal if it is missing. */
  async update(db: AsyncClient, tail: Reply): Promise<void> {
    this.#touch(db);
    if (this.#extend(parse(tail))) return;
    const joined = this.#loading;
    await (this.#loading ??= this.#load(db).finally(() => (this.#loading = undefined)));
    // A load that was already running may have missed the events in `tail`.
    if (joined) await this.update(db, (await send(db, [this.tail()]))[0]!);
  }

  async append(db: AsyncClient, ...events: Omit<JournalEvent, "id" | "time">[]): Promise<void> {
    const replies = await send(db, [...this.#push(events), this.tail()]);
    await this.update(db, replies.at(-1)!);
  }

  /** The effect on `tag` of the events after `position`. Undefined if the journal does not reach back that far. */
  after(position: string, tag: string): Freshness | undefined {
    const start = this.#byId.get(position)?.index;
    if (start === undefined || start < this.#first) return undefined;
    const events = this.#byTag.get(tag) ?? [];
    let from = events.length;
    while (from > 0 && events[from - 1]!.index > start) from--;
    return effectOf(events.slice(from));
  }

  /** Whether both positions are known, and the first is the earlier one. */
  precedes(first: string, second: string): boolean {
    return (this.#byId.get(first)?.index ?? Infinity) < (this.#byId.get(second)?.index ?? -1);
  }

  /** The tags of the events after `position`. Undefined if there are more than `limit`, or some are unknown. */
  tagsAfter(position: string, limit: number): string[] | undefined {
    const start = this.#byId.get(position)?.index;
    if (start === undefined || start < this.#first) return undefined;
    const tags = new Set<string>();
    for (let at = start + 1; at < this.#events.length && tags.size <= limit; at++)
      for (const tag of this.#events[at]!.tags ?? []) tags.add(tag);
    return tags.size <= limit ? [...tags] : undefined;
  }

  /** The effect on `tag` of the known events since `time`. It is only conclusive if `reaches(time)`. */
  since(time: number, tag: string): Freshness {
    return effectOf(this.#byTag.get(tag)?.filter((event) => event.time >= time) ?? []);
  }

  /** Whether the journal has every event since `time`. */
  reaches(time: number): boolean {
    return this.#isComplete || (this.#events[this.#first]?.time ?? Infinity) < time;
  }

  /** The event with which a build started to serve requests. */
  startOf(build: string): JournalEvent | undefined {
    return this.#byBuild.get(build);
  }

  /**
   * A server does not see the reads that a client-side cache or a replica answers, and would evict the journal as idle.
   * PERSIST changes nothing, but unlike TOUCH it is forwarded by a replica.
   */
  #touch(db: AsyncClient): void {
    if (!traitsOf(db).isServer || Math.abs(Date.now() - this.#touchedAt) < TOUCH_INTERVAL_MS) return;
    this.#touchedAt = Date.now();
    // The requests that matter report a failing server.
    db.persist(this.#key).catch(() => {});
  }

  #push(events: Omit<JournalEvent, "id" | "time">[]): Command[] {
    // The list has no TTL. Its size is bounded, and it must outlive idle periods of any length.
    return [
      ["RPUSH", this.#key, ...events.map((event) => JSON.stringify({ id: randomId(), time: Date.now(), ...event }))],
      ["LTRIM", this.#key, -MAX_EVENTS, -1],
    ];
  }

  async #load(db: AsyncClient): Promise<void> {
    if (this.#events.length > 0 && this.#extend(parse((await send(db, [this.tail(LONG_TAIL)]))[0]!))) return;
    const all = this.tail(MAX_EVENTS);
    let events = parse((await send(db, [all]))[0]!);
    if (events.length === 0) {
      const isOrigin = !(await this.#wasUsed(db));
      events = parse((await send(db, [...this.#push([{ isOrigin }]), all])).at(-1)!);
    }
    if (this.#extend(events)) return;
    const ids = new Set(events.map(({ id }) => id));
    const lost = this.#events.filter(({ id }) => !ids.has(id));
    this.#replace([...lost, ...events], lost.length);
    // Instances that start together may each add an origin, so one at the head of a trimmed list proves nothing.
    this.#isComplete = events[0]?.isOrigin === true && events.length < MAX_EVENTS;
    this.#trim();
  }

  /** Adds the new events of a tail. Returns false if it does not overlap with the copy. */
  #extend(tail: readonly JournalEvent[]): boolean {
    const isKnown = tail.map(({ id }) => (this.#byId.get(id)?.index ?? -1) >= this.#first);
    if (!isKnown.includes(true)) return false;
    for (const event of tail.slice(isKnown.lastIndexOf(true) + 1)) this.#add(event);
    this.#trim();
    return true;
  }

  #trim(): void {
    if (this.#events.length <= 2 * MAX_EVENTS) return;
    const first = this.#first - (this.#events.length - MAX_EVENTS);
    this.#isComplete &&= first >= 0;
    this.#replace(this.#events.slice(-MAX_EVENTS), Math.max(first, 0));
  }

  #replace(events: readonly JournalEvent[], first: number): void {
    this.#events = [];
    this.#first = first;
    for (const index of [this.#byId, this.#byTag, this.#byBuild]) index.clear();
    for (const event of events) this.#add(event);
  }

  #add(event: JournalEvent): void {
    const copied = { ...event, index: this.#events.length };
    this.#events.push(copied);
    this.#byId.set(event.id, copied);
    for (const tag of event.tags ?? []) {
      const events = this.#byTag.get(tag);
      if (events) events.push(copied);
      else this.#byTag.set(tag, [copied]);
    }
    if (event.build && copied.index >= this.#first && !this.#byBuild.has(event.build.id))
      this.#byBuild.set(event.build.id, copied);
  }
}

function effectOf(events: readonly JournalEvent[]): Freshness {
  if (events.length === 0) return "fresh";
  const now = Date.now();
  return events.every(({ staleUntil = 0 }) => staleUntil > now) ? "stale" : "expired";
}
