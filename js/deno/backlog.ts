// Reads the log entries that a replica has yet to apply, in few round trips and bounded memory.
//
//   first page ─> last entry ─> probes ─> spans, overlapped ─> page with the head
//        └────────────────────────────────────┴─> the parts of large entries, overlapped
//
// The first page normally has the head, and is the only read. Otherwise, sequence numbers have no gaps and each entry
// records the size of the log so far, so a few entries are enough to divide the rest into spans of known size.
import { concat } from "../resp/codec.js";
import { type Key, type KvRange, MAX_GET_MANY, MAX_VALUE_BYTES, MissingPart } from "./kv.js";
import { type Entry, type Log, LONG_PAGE_LENGTH, type Page } from "./log.js";
import type { Read } from "./read-ahead.js";

/** A longer stretch of the log is divided further. */
const MAX_SPAN_BYTES = 2 << 20;

/** A position in the log. */
type Mark = Pick<Entry, "sequence" | "offset">;

export class Backlog {
  /** The page that has the head, once `entries` has ended. */
  last: Page;
  readonly #range: KvRange;
  readonly #log: Log;
  readonly #progressed: () => void;

  /** `first` was read at the log's position, or just before this instance's latest entry. */
  constructor(range: KvRange, log: Log, first: Page, progressed: () => void) {
    this.#range = range;
    this.#log = log;
    this.last = first;
    this.#progressed = progressed;
  }

  /** Yields the entries up to the head, with their effects. Throws {@link MissingPart} if some are gone. */
  async *entries(): AsyncGenerator<[Entry, Uint8Array], void, undefined> {
    const entries: Entry[] = [];
    const parts: Uint8Array[] = [];
    for await (const items of this.#range.readAhead.run("parts", this.#reads())) {
      for (const item of items) {
        if (item instanceof Uint8Array) parts.push(item);
        else entries.push(item);
      }
      if (parts.length > 0) this.#progressed();
      while (entries[0] && countParts(entries[0]) <= parts.length) {
        const entry = entries.shift()!;
        yield [entry, entry.effects instanceof Uint8Array ? entry.effects : concat(parts.splice(0, countParts(entry)))];
      }
    }
  }

  /** The entries of each page, followed by their parts. The entries are in memory, and count towards the window. */
  async *#reads(): AsyncGenerator<Read<readonly (Entry | Uint8Array)[]>, void, undefined> {
    let { sequence, offset } = this.#log;
    for await (const page of this.#pages()) {
      const entries = page.filter((entry) => entry.sequence > sequence);
      if (entries.length === 0) continue;
      if (entries.some((entry, at) => entry.sequence !== sequence + 1 + at)) throw new MissingPart();
      let [inlineBytes, partBytes, parts] = [0, 0, 0];
      for (const entry of entries) {
        if (countParts(entry) === 0) inlineBytes += entry.offset - offset;
        else partBytes += entry.offset - offset;
        parts += countParts(entry);
        ({ sequence, offset } = entry);
      }
      yield { bytes: inlineBytes, start: () => Promise.resolve(entries) };
      // Parts are about half full or more. The lower bound keeps a corrupt count from starting unlimited reads.
      yield* this.#range.partReads(this.#partKeys(entries), Math.max(partBytes / parts, MAX_VALUE_BYTES / 2));
    }
  }

  *#partKeys(entries: readonly Entry[]): Generator<Key, void, undefined> {
    for (const { sequence, effects } of entries) {
      if (effects instanceof Uint8Array) continue;
      for (let at = 0; at < effects.parts; at++) yield this.#log.partKey(sequence, effects.id, at);
    }
  }

  async *#pages(): AsyncGenerator<readonly Entry[], void, undefined> {
    yield this.last.entries;
    while (this.last.head === undefined) {
      this.#progressed();
      for await (const entries of this.#range.readAhead.run("pages", this.#readsAfter(this.last))) {
        this.#progressed();
        yield entries;
      }
    }
  }

  /** Covers the entries that exist now, and then reads a page of those that have been added since, with the head. */
  async *#readsAfter(previous: Page): AsyncGenerator<Read<readonly Entry[]>, void, undefined> {
    const end = await this.#log.readLast();
    yield* this.#spans(previous.entries.at(-1)!, end);
    yield { bytes: 0, start: async () => (this.last = await this.#log.read(end.sequence, previous)).entries };
  }

  /** Covers the entries after `from`, up to and including `to`. */
  async *#spans(from: Mark, to: Mark): AsyncGenerator<Read<readonly Entry[]>, void, undefined> {
    this.#progressed();
    const count = to.sequence - from.sequence;
    if (count <= 0) return;
    // Offsets include the parts of large entries, which a span does not read.
    const bytes = Math.min(to.offset - from.offset, count * MAX_VALUE_BYTES);
    if (bytes <= MAX_SPAN_BYTES) return yield { bytes, start: () => this.#readSpan(from.sequence, to.sequence) };
    const pieces = Math.min(MAX_GET_MANY + 1, Math.ceil((2 * bytes) / MAX_SPAN_BYTES));
    const sequences = Array.from(
      { length: pieces - 1 },
      (_, at) => from.sequence + Math.floor(((at + 1) * count) / pieces),
    );
    const probes = (await this.#log.readEach(sequences)).map(({ sequence, offset }) => ({ sequence, offset }));
    const marks = [from, ...probes, to];
    for (let at = 0; at < pieces; at++) yield* this.#spans(marks[at]!, marks[at + 1]!);
  }

  async #readSpan(after: number, last: number): Promise<Entry[]> {
    const pages: Promise<Entry[]>[] = [];
    for (let first = after + 1; first <= last; first += LONG_PAGE_LENGTH)
      pages.push(this.#log.readRun(first, Math.min(LONG_PAGE_LENGTH, last + 1 - first)));
    await Promise.allSettled(pages);
    return (await Promise.all(pages)).flat();
  }
}

const countParts = ({ effects }: Entry): number => (effects instanceof Uint8Array ? 0 : effects.parts);
