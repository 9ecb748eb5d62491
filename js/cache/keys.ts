// The names of a cache's keys, after its prefix.
//
//   k:KEY   the value, or the lock of the caller that is loading it. Sharing one key lets a single round trip either
//           read the value or take the lock, and makes every write or deletion revoke the lock
//   l@:…    the lock of the caller that is refreshing a stale value
//   o:…     created by callers that wait for a load, to receive its outcome if it stores no value
//   t:TAG   a tag's stamp. Deleting it invalidates every record that carries the stamp
//   l:KEY   the stamp that all versions of an entry carry.
//
// With a version, the first three begin with k@VERSION:, l@VERSION: and o@VERSION:.
import { literally } from "./below.js";

/** How long a versioned entry without a TTL lasts. Nothing else would remove it after the next change of version. */
export const VERSION_TTL_MS = 30 * 24 * 3_600_000;

/** Begins the tag whose stamp is in l:KEY. */
const KEY_TAG = "\0key:";

export class Keys {
  /** Matches all keys of the cache, in every version. */
  readonly pattern: string;
  readonly #prefix: string;
  /** "@" and the version, or empty. */
  readonly #version: string;

  constructor(prefix: string, version: string | undefined) {
    this.pattern = `${literally(prefix)}[klot][:@]*`;
    this.#prefix = prefix;
    this.#version = version === undefined ? "" : `@${encodeURIComponent(version)}`;
  }

  get isVersioned(): boolean {
    return this.#version !== "";
  }

  entry(key: string): string {
    return `${this.#prefix}k${this.#version}:${key}`;
  }

  unversioned(key: string): string {
    return `${this.#prefix}k:${key}`;
  }

  refreshLock(key: string): string {
    return `${this.#prefix}l${this.#version || "@"}:${this.#besideEntry(key)}`;
  }

  /** In the entry's hash slot, so that a waiter cannot see the lock gone and the outcome missing. */
  outcome(key: string): string {
    return `${this.#prefix}o${this.#version}:${this.#besideEntry(key)}`;
  }

  tags(tags: readonly string[]): string[] {
    const isKeyTag = (tag: string) => this.isVersioned && tag.startsWith(KEY_TAG);
    return tags.map((tag) => this.#prefix + (isKeyTag(tag) ? `l:${tag.slice(KEY_TAG.length)}` : `t:${tag}`));
  }

  /** Adds the tag that lets other versions invalidate the entry. */
  withKeyTag<Options extends { tags?: readonly string[] | undefined }>(key: string, options: Options): Options {
    return this.isVersioned ? { ...options, tags: [...(options.tags ?? []), KEY_TAG + key] } : options;
  }

  /** The keys whose deletion invalidates these entries in every version. */
  toDelete(keys: readonly string[]): string[] {
    const own = (key: string) => (this.isVersioned ? [this.entry(key)] : []);
    return keys.flatMap((key) => [
      `${this.#prefix}l:${key}`,
      this.refreshLock(key),
      this.unversioned(key),
      ...own(key),
    ]);
  }

  /** The end of a name that is in the entry's hash slot, where possible. */
  #besideEntry(key: string): string {
    const entry = this.entry(key);
    return /[{}]/.test(entry) ? key : `{${entry}}`;
  }
}
