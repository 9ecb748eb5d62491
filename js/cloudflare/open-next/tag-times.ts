// When each tag was last revalidated. OpenNext asks for this time, and it validates build output: the static assets
// cannot be listed, so their tags have no records until a page is first requested, which can be long after the journal
// has moved on.
//
// The times are the scores of one sorted set, which eviction can only remove as a whole. Its members are hashes of the
// tags, so its size is bounded, and a collision only causes an extra render.
import type { Cachelet } from "../../client/client.js";

export const MAX_TAGS = 50_000;

/** The member whose score is the time up to which revalidations may have been forgotten. */
const HORIZON = "";

/** FNV-1a with 64 bits. */
function memberOf(tag: string): string {
  let hash = 0xcbf29ce484222325n;
  for (let at = 0; at < tag.length; at++)
    hash = BigInt.asUintN(64, (hash ^ BigInt(tag.charCodeAt(at))) * 0x100000001b3n);
  return hash.toString(36);
}

export class TagTimes {
  readonly #db: Cachelet;
  readonly #key: string;
  readonly #isFirstUse: () => boolean;

  /** `isFirstUse` returns true only once, even if the keyspace is emptied. It tells a new set from a lost one. */
  constructor(db: Cachelet, key: string, isFirstUse: () => boolean) {
    this.#db = db;
    this.#key = key;
    this.#isFirstUse = isFirstUse;
  }

  /** The time up to which revalidations may have been forgotten, or 0. */
  horizon(): number {
    const stored = this.#db.zscore(this.#key, HORIZON);
    if (stored !== null) return stored;
    const time = this.#isFirstUse() ? 0 : Date.now();
    this.#db.call("ZADD", this.#key, time, HORIZON);
    return time;
  }

  /** Returns 0 if no revalidation is known. */
  get(tag: string): number {
    return this.#db.zscore(this.#key, memberOf(tag)) ?? 0;
  }

  add(tag: string): void {
    const [db, key] = [this.#db, this.#key];
    // The horizon must keep the lowest rank, even if the clock is set back.
    db.call("ZADD", key, "GT", Math.max(Date.now(), this.horizon()), memberOf(tag));
    if (db.zcard(key) <= MAX_TAGS + 1) return;
    const [oldest] = db.call("ZRANGE", key, 1, 1) as [string];
    db.call("ZADD", key, db.zscore(key, oldest)!, HORIZON);
    db.zrem(key, oldest);
  }
}
