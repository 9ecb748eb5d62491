// The calls from openNextCache() to a NextCacheObject. Two releases run at once during a deploy, so fields may be added
// but not changed. Every call is safe to repeat.
import type { Durations } from "../../frameworks/next/entries.js";
import type { Freshness } from "../../frameworks/next/journal.js";

/** The tags that are not fresh. */
export type Changes = [tag: string, freshness: Freshness][];

export interface Answer {
  /** The journal position at which the answer was true. */
  position: string;
  /** The value of an entry, as JSON. */
  body?: Uint8Array | undefined;
  /** When an entry is due to be regenerated. Another isolate may replace it then, so it must not be cached longer. */
  dueAt?: number | undefined;
}

/** The answer to a lookup. An entry without a body stands for the build output. */
export interface Lookup extends Answer {
  entry?: {
    lastModified: number;
    isStale: boolean;
    /** The journal position at which rendering began. */
    renderedAt: string;
    /** All changes since then, if they were requested and are few. */
    changes?: Changes | undefined;
  };
}

export interface Write {
  key: string;
  /** Without a body, the entry is deleted. */
  body: Uint8Array | undefined;
  tags: string[];
  /** The position of the oldest answer that the render may have used. */
  position: string | undefined;
  /** When rendering began, by the Worker's clock. */
  startedAt: number;
  /** Next's lifetimes, in seconds. */
  revalidate: number | undefined;
  expire: number | undefined;
  replacesOutput: boolean;
  /** Whether to revalidate `tags` first, so that the write also outdates the page in other builds. */
  isOnDemand: boolean;
}

export interface SiteCalls {
  /** Reads an entry and validates it against the tags that it was stored with. */
  lookup(request: { key: string; withChanges: boolean }): Promise<Lookup>;
  /** Validates the build output for a key that has no valid entry. The build ran from `beganAt` to `builtAt`. */
  adopt(request: { key: string; tags: string[]; builtAt: number; beganAt?: number | undefined }): Promise<Lookup>;
  /** Validates an entry against other tags. */
  check(request: { renderedAt: string; tags: string[] }): Promise<Answer & { changes: Changes }>;
  lastRevalidated(request: { tags: string[] }): Promise<Answer & { time: number }>;
  write(request: Write): Promise<void>;
  revalidate(request: { tags: [tag: string, durations: Durations][] }): Promise<void>;
}

export type RequestOf<M extends keyof SiteCalls> = Parameters<SiteCalls[M]>[0];
export type ResultOf<M extends keyof SiteCalls> = Awaited<ReturnType<SiteCalls[M]>>;
