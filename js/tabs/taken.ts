// Which commands may have had an effect: with each write of the leader its store takes down how far the commands of each member had
// come. Whoever reads the store back knows that no later one is in it: those that got no reply from a leader that is gone can be
// sent again, and still happen once.
//
// A write holds effects of commands that came before it, so the record may say too much and never too little. Where a write is
// not atomic it comes first.
//
// The record also names the generation of the data, and has `links`, which tells exactly which writes are stored: see `held-replies.ts`.
// The summary of `summary.ts` is stored inside the generation.
import type { StringValues } from "../client/core/endpoint.js";
import { StorageError, StorageTakenError } from "../errors/index.js";
import type { Operation, Store } from "../storage/adapter.js";
import { type Generation, newId, type Outcome, type Preview } from "./protocol.js";
import { advance, describes, EMPTY_POSITION, holdsData, type Position, readPosition, type Summary } from "./summary.js";

const NAME = "tabs";

/** Room for it in a write. */
const ROOM = 64 << 10;

/** A tab without a lock may still be there, with another set of locks. So this many of them are remembered. */
const MAX_ABSENT = 4;

type StoredLink = [member: string, messages: number, effect: number];

/** What the record needs from the leader's engine. */
export interface Progress {
  /** The number of the last effect that the engine has loaded. Undefined if it is gone. */
  recovered(): number | undefined;
  /** Sends out the held replies, and returns the number of the last effect. Undefined if replies do not wait for the store. */
  report(): number | undefined;
}

/** The record: for each member the number of its last command that a leader has run. */
export class Taken {
  readonly #before = new Map<string, number>();
  readonly #now = new Map<string, number>();
  /** Links to earlier leaders. Their last write may have left out effects, which only loading the store shows. */
  readonly #earlierLinks = new Map<string, StoredLink>();
  /** This leader's links that have sent writes. */
  readonly #links = new Map<string, { member: string; messages(): number }>();
  progress: Progress | undefined;
  generation: Generation | undefined;
  /** Whether the generation began under this leader. */
  isNew = false;
  /** The store's position after the writes so far. Without it, no summary is stored. */
  position: Position | undefined;
  /** Reads the values for the summary. Set once the engine has loaded the store. */
  summarize: (() => StringValues | undefined) | undefined;
  /** The summary's values until then. */
  seed: StringValues | undefined;
  #loadedSummary: Summary | undefined;

  /** @param bytes the record that was found */
  load(bytes: Uint8Array | undefined, isStoreEmpty: boolean): void {
    const {
      generation,
      links = {},
      ...found
    } = bytes
      ? (JSON.parse(new TextDecoder().decode(bytes)) as { generation?: Generation & { summary?: Summary }; links?: Record<string, StoredLink> })
      : {};
    this.#earlierLinks.clear();
    for (const [id, link] of Object.entries(links)) this.#earlierLinks.set(id, link);
    this.#loadedSummary = generation?.summary;
    delete generation?.summary;
    this.generation = generation;
    this.isNew = false;
    // Only tabs that knew an earlier generation take this for a deletion.
    if (isStoreEmpty) this.renew({ id: newId(), reason: "deleted" });
    for (const [member, number] of Object.entries<number>(found)) {
      this.#before.set(member, number);
      this.#now.set(member, number);
    }
  }

  /** Checks the loaded summary against the store, and follows the store's position from now on. */
  async preview(store: Store, names: readonly string[]): Promise<Preview> {
    const { generation } = this;
    const isEmpty = !names.some(holdsData);
    // The engine reports an unreadable manifest, or recovers from it.
    const position = (this.position = await readPosition(store, names).catch(() => undefined));
    let summary: Summary | undefined;
    if (position && generation && generation.error === undefined) {
      if (describes(this.#loadedSummary, position)) summary = this.#loadedSummary;
      else if (isEmpty) summary = { position, values: {} };
    }
    this.seed = summary?.isSeed ? summary.values : undefined;
    return { generation, isEmpty, summary };
  }

  #summary(): Summary | undefined {
    const { position, summarize } = this;
    const values = position && (summarize ? summarize() : this.seed);
    return values && { position, values, isSeed: !summarize };
  }

  renew(generation: Generation): void {
    this.position &&= EMPTY_POSITION;
    this.seed = undefined;
    this.generation = generation;
    this.isNew = true;
    this.forgetLinks();
  }

  /** Call this if effects were lost in another way than with a leader. */
  forgetLinks(): void {
    this.#earlierLinks.clear();
    this.#links.clear();
  }

  /** Includes a link in the record from now on. */
  track(link: string, member: string, messages: () => number): void {
    if (!this.#links.has(link)) this.#links.set(link, { member, messages });
  }

  /** Forgets a member's other links. Returns whether any of these is known. */
  retain(member: string, undecided: readonly string[]): boolean {
    for (const [id, [owner]] of this.#earlierLinks)
      if (owner === member && !undecided.includes(id)) this.#earlierLinks.delete(id);
    for (const [id, link] of this.#links) if (link.member === member && !undecided.includes(id)) this.#links.delete(id);
    return undecided.some((id) => this.#earlierLinks.has(id) || this.#links.has(id));
  }

  /** The store must be loaded. For one of this leader's own links, all its writes must be stored too. */
  outcome(link: string): Outcome | undefined {
    const stored = this.#storedLinks()[link];
    return stored && { messages: stored[1], effect: stored[2] };
  }

  #storedLinks(): Record<string, StoredLink> {
    const links: Record<string, StoredLink> = {};
    const recovered = this.progress?.recovered();
    if (recovered === undefined) return links;
    for (const [id, [member, messages, effect]] of this.#earlierLinks)
      links[id] = [member, messages, Math.min(effect, recovered)];
    const effect = this.progress!.report();
    if (effect !== undefined)
      for (const [id, { member, messages }] of this.#links) links[id] = [member, messages(), effect];
    return links;
  }

  /** How far a member's commands had come, under this leader or an earlier one. None may be sent again into a new generation. */
  most(member: string): number {
    return this.isNew ? Infinity : Math.max(this.#before.get(member) ?? 0, this.latest(member));
  }

  /** The number of a member's last command that has been run. */
  latest(member: string): number {
    return this.#now.get(member) ?? 0;
  }

  note(member: string, number: number): void {
    this.#now.set(member, number);
  }

  /** It is gone, and will not ask. */
  forget(member: string): void {
    this.#now.delete(member);
    this.retain(member, []);
  }

  /** Forgets those who are gone. */
  keep(members: ReadonlySet<string>): void {
    const absent = [...this.#now.keys()].filter(
      (member) => !members.has(member) && this.latest(member) === this.#before.get(member),
    );
    for (const member of absent.slice(0, -MAX_ABSENT)) this.forget(member);
  }

  /** The record for a write of these operations. */
  operation(operations: readonly Operation[]): Operation {
    this.position &&= advance(this.position, operations);
    const generation = this.generation && { ...this.generation, summary: this.#summary() };
    const record = { ...Object.fromEntries(this.#now), generation, links: this.#storedLinks() };
    return { kind: "put", name: NAME, bytes: new TextEncoder().encode(JSON.stringify(record)) };
  }
}

/** The leader that owns a recorded store. */
export interface Recorder {
  readonly taken: Taken;
  /** Called when the store is lost to another tab, or cannot be reopened. */
  lost(): void;
  /** Called when the page is being left, before a write that may still fail is reported as ended. No reply may follow. */
  leaving(): void;
  /** If present, it is called with the state in which the store was found, and writes include a summary. */
  readonly previewed?: ((preview: Preview) => void) | undefined;
}

/** The store with the record in it. With `isLenient`, a corrupt record counts as missing. */
export async function recorded(store: Store, { taken, lost, leaving, previewed }: Recorder, isLenient: boolean): Promise<Store> {
  const withoutRecord = (names: string[]) => names.filter((name) => name !== NAME);
  const [record, names] = await Promise.all([store.get(NAME), store.list("")]);
  let listed: string[] | undefined = withoutRecord(names);
  try {
    taken.load(record, names.length === 0);
  } catch (error) {
    if (!isLenient)
      throw new StorageError(
        `${store.description}: the object "${NAME}" is corrupt. Open it with recover: "salvage"`,
        error,
      );
    taken.load(undefined, false);
  }
  previewed?.(await taken.preview(store, names));
  let hasFailed = false;
  const tell = (error: unknown): never => {
    hasFailed = true;
    // The write may or may not be stored.
    taken.position = undefined;
    if (error instanceof StorageTakenError) lost();
    throw error;
  };
  const ended = (): void => void (store.hasUnconfirmed && leaving());
  const attempt = (write: () => void | Promise<void>) => {
    try {
      const done = write();
      return done instanceof Promise ? done.then(ended, tell) : done;
    } catch (error) {
      return tell(error);
    }
  };
  const { description, limits, synchronous, atomic, appends, logs, eventual, savePoints, inBrowser, discarded } = store;
  const writeRecorded = (operations: readonly Operation[], durable: boolean) =>
    attempt(() => store.write([taken.operation(operations), ...operations], durable));
  // Deleting objects stores no effect, and must work while the store is full.
  const write = (operations: readonly Operation[], durable: boolean) =>
    operations.length > 0 && operations.every(({ kind }) => kind === "delete")
      ? attempt(() => store.write(operations, durable))
      : writeRecorded(operations, durable);
  // One write replaces the data with the record where possible, so that no leader finds one changed without the other.
  const clear = async () => {
    const deletions = withoutRecord(await store.list("")).map((name): Operation => ({ kind: "delete", name }));
    // After a failure, the store may be full, and its own clear() frees more space.
    const mayReplace = atomic && !hasFailed;
    hasFailed = false;
    try {
      if (mayReplace && deletions.length < limits.operations) return await writeRecorded(deletions, true);
    } catch (error) {
      // A full store can still be cleared.
      if (error instanceof StorageTakenError) throw error;
    }
    await attempt(() => store.clear!());
    try {
      await write([], true);
    } catch (error) {
      // The data is erased. If not even the record fits, the next leader finds the store empty and starts a generation.
      if (error instanceof StorageTakenError) throw error;
    }
  };
  return {
    description,
    limits: { object: limits.object, operations: limits.operations - 1, bytes: limits.bytes - ROOM },
    synchronous,
    atomic,
    appends,
    logs,
    eventual,
    discarded,
    ...(savePoints !== undefined && { savePoints }),
    ...(inBrowser !== undefined && { inBrowser }),
    ...(store.clear && { clear }),
    ...(store.onEmptied && { onEmptied: (listener) => store.onEmptied!(listener) }),
    ...(store.onDataLost && { onDataLost: (restore) => store.onDataLost!(restore) }),
    ...(store.confirm && { confirm: () => store.confirm!()?.catch(tell) }),
    get: (name) => store.get(name),
    list(prefix) {
      const found = listed?.filter((name) => name.startsWith(prefix)) ?? store.list(prefix);
      listed = undefined;
      return found instanceof Promise ? found.then(withoutRecord) : withoutRecord(found);
    },
    write,
    sync: () => attempt(() => store.sync()),
    ...(store.present && {
      present: () =>
        store.present!().catch((error: unknown) => {
          // This leader's memory may be the only copy of the data.
          if (!store.needsRestore) lost();
          throw error;
        }),
    }),
    close: () => store.close(),
  };
}
