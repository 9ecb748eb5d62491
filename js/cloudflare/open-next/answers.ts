// Keeps the answers of a NextCacheObject in the isolate's read cache.
import { sizeOf } from "../../client/core/cacheable.js";
import { sleep } from "../../client/core/watchdog.js";
import {
  entries,
  type Entry,
  findFresh,
  indexKeys,
  invalidate,
  isOverdue,
  MAX_POLL_INTERVAL_MS,
  MAX_WAIT_MS,
} from "../read-cache/entries.js";
import type { ReadCacheLimits } from "../read-cache/options.js";
import { currentMoment, type Moment } from "../sync-token.js";
import type { Answer } from "./protocol.js";

/** An answer, and when its call was sent. */
export type Dated<T extends Answer> = T & { sent: Moment };

function answerOf<T extends Answer>({ replies, sent }: Entry): Dated<T> {
  const [fields, body] = replies!;
  return { ...JSON.parse(fields as string), body: body ?? undefined, sent };
}

export class Answers {
  readonly #identity: string;
  readonly #limits: ReadCacheLimits | undefined;
  /** The position of the most recent answer. */
  #latest: Dated<Answer> | undefined;

  constructor(identity: string, limits: ReadCacheLimits | undefined) {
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
    for (
      let waited = 0;
      entry && !entry.replies && !entry.hasFailed && waited < MAX_WAIT_MS;
      waited += MAX_POLL_INTERVAL_MS
    ) {
      await sleep(MAX_POLL_INTERVAL_MS);
      if (isOverdue(entry)) entry = findFresh(id, limits.maxStale);
    }
    const cached = entry?.replies && answerOf<T>(entry);
    if (cached && (!feedsRenders || cached.position === this.#latest?.position)) return cached;
    const keys = indexKeys(this.#identity, [key]);
    return this.#load({ id, keys, size: 0, sent: currentMoment(), expiresAt: Infinity }, limits, load);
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

  async #load<T extends Answer>(entry: Entry, limits: ReadCacheLimits, load: () => Promise<T>): Promise<Dated<T>> {
    entries.add(entry, limits);
    try {
      const { body, ...fields } = await load();
      const { sent } = entry;
      if (!this.#latest || sent.order > this.#latest.sent.order) this.#latest = { position: fields.position, sent };
      entry.replies = [JSON.stringify(fields), body ?? null];
      entry.expiresAt = fields.dueAt ?? Infinity;
      entries.grow(entry, sizeOf(entry.replies), limits);
      return answerOf<T>(entry);
    } catch (error) {
      entry.hasFailed = true;
      entries.delete(entry);
      throw error;
    }
  }
}
