// Keeps the answers of a NextCacheObject in the read cache.
import { sizeOf } from "../../client/core/cacheable.js";
import { realSleep } from "../../timing/timers.js";
import {
  entries,
  type Entry,
  findFresh,
  indexKeys,
  invalidate,
  isOverdue,
  MAX_POLL_INTERVAL_MS,
  MAX_WAIT_MS,
  newEntry,
} from "../read-cache/entries.js";
import type { ReadCacheLimits, Source } from "../read-cache/options.js";
import { currentMoment, FOREIGN_ORDER, MAX_CLOCK_SKEW_MS, type Moment } from "../sync-token.js";
import type { Connection } from "./connection.js";
import type { Answer } from "./protocol.js";
import { buildId, buildTime, currentContext } from "./runtime.js";

/** An answer, and when its call was sent. */
export type Dated<T extends Answer> = T & { sent: Moment };

/** Stands for the older of two answers whose order is unknown. Nothing that was rendered from them may be stored. */
export const UNORDERED: Dated<Answer> = { position: "", sent: { time: 0, order: FOREIGN_ORDER } };

const isForeign = ({ sent }: Dated<Answer>) => sent.order === FOREIGN_ORDER;

/** Positions are random IDs, so only the order of this isolate's own calls shows which of two is older. */
export function older(a: Dated<Answer> | undefined, b: Dated<Answer>): Dated<Answer> {
  if (!a) return b;
  if (!isForeign(a) && !isForeign(b)) return a.sent.order < b.sent.order ? a : b;
  if (a.position !== b.position) return UNORDERED;
  return isForeign(a) ? b : a;
}

function answerOf<T extends Answer>({ replies, sent }: Entry): Dated<T> {
  const [fields, body] = replies!;
  return { ...JSON.parse(fields as string), body: body ?? undefined, sent };
}

export class Answers {
  readonly #identity: string;
  readonly #limits: ReadCacheLimits | undefined;
  readonly #connection: Connection;
  /** The position of the most recent answer to a call of this isolate. */
  #latest: Dated<Answer> | undefined;

  constructor(identity: string, limits: ReadCacheLimits | undefined, connection: Connection) {
    this.#connection = connection;
    this.#identity = identity;
    this.#limits = limits;
  }

  /**
   * Returns the cached answer for a key, or loads it. Once the isolate has seen a later revalidation, an answer that
   * `feedsRenders` is loaded again, because a page rendered from it could not be stored.
   */
  async get<T extends Answer>(key: string, feedsRenders: boolean, load: () => Promise<T>): Promise<Dated<T>> {
    const limits = this.#limits;
    if (!limits) return { sent: currentMoment(), ...(await load()) };
    const id = `${this.#identity}\n${key}`;
    let entry = findFresh(id, limits.maxStale);
    // Another request's promise would never settle if that request were cancelled, so its entry is polled.
    for (let waited = 0; entry && !entry.replies && waited < MAX_WAIT_MS; waited += MAX_POLL_INTERVAL_MS) {
      await realSleep(MAX_POLL_INTERVAL_MS);
      if (entry.isAbandoned || isOverdue(entry)) entry = findFresh(id, limits.maxStale);
    }
    const keys = indexKeys(this.#identity, [key]);
    const shared = limits.shared?.open(limits, currentContext().ctx);
    const source = this.#sourceOf(key, load);
    if (shared && !entry) entry = await shared.find(newEntry(id, keys), source);
    const cached = entry?.replies && this.#accept(answerOf<T>(entry), feedsRenders);
    if (cached) {
      shared?.refreshIfDue(entry!, source);
      return cached;
    }
    entry = newEntry(id, keys);
    await this.#load(entry, limits, source);
    shared?.publish(entry, source);
    return answerOf<T>(entry);
  }

  /** Returns a cached answer if it may be served. */
  #accept<T extends Answer>(answer: Dated<T>, feedsRenders: boolean): Dated<T> | undefined {
    const latest = this.#latest;
    if (latest && feedsRenders && answer.position !== latest.position) return undefined;
    // The latest position also precedes any render that starts now, and its order is known.
    return isForeign(answer) ? { ...answer, ...latest } : answer;
  }

  #sourceOf(key: string, load: () => Promise<Answer>): Source {
    const connection = this.#connection;
    return {
      // Even the answer for fetched data depends on the build, which rejects data older than its own.
      get name() {
        return JSON.stringify(["next", connection.objectId, buildId(), buildTime(), key]);
      },
      sync: { accepts: ({ time }) => time > connection.redeliveredAt + MAX_CLOCK_SKEW_MS },
      load: async (entry) => {
        const { body, ...fields } = await load();
        const { sent } = entry;
        if (!this.#latest || sent.order > this.#latest.sent.order) this.#latest = { position: fields.position, sent };
        entry.replies = [JSON.stringify(fields), body ?? null];
        entry.expiresAt = fields.dueAt ?? Infinity;
        return true;
      },
    };
  }

  /** When an answer was last known to be current. */
  validAt({ position, sent }: Dated<Answer>): number {
    return (position === this.#latest?.position ? this.#latest.sent : sent).time;
  }

  /** Runs a write, and removes the answers that it may outdate, including those that arrive in the meantime. */
  async during(keys: string[] | "all", write: () => Promise<void>): Promise<void> {
    invalidate(this.#identity, keys);
    await write().finally(() => invalidate(this.#identity, keys));
  }

  async #load(entry: Entry, limits: ReadCacheLimits, source: Source): Promise<void> {
    entries.add(entry, limits);
    try {
      await source.load(entry);
      entries.grow(entry, sizeOf(entry.replies!), limits);
    } catch (error) {
      entry.isAbandoned = true;
      entries.delete(entry);
      throw error;
    }
  }
}
