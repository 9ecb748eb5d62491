import type { Durations } from "../../frameworks/next/entries.js";
import type { Freshness } from "../../frameworks/next/journal.js";
export type Changes = [tag: string, freshness: Freshness][];
export interface Answer {
    position: string;
    body?: Uint8Array | undefined;
    dueAt?: number | undefined;
}
export interface Lookup extends Answer {
    entry?: {
        lastModified: number;
        isStale: boolean;
        renderedAt: string;
        changes?: Changes | undefined;
    };
}
export interface Write {
    key: string;
    body: Uint8Array | undefined;
    tags: string[];
    position: string | undefined;
    startedAt: number;
    revalidate: number | undefined;
    expire: number | undefined;
    replacesOutput: boolean;
    isOnDemand: boolean;
}
export interface SiteCalls {
    lookup(request: {
        key: string;
        withChanges: boolean;
    }): Promise<Lookup>;
    adopt(request: {
        key: string;
        tags: string[];
        builtAt: number;
        beganAt?: number | undefined;
    }): Promise<Lookup>;
    check(request: {
        renderedAt: string;
        tags: string[];
    }): Promise<Answer & {
        changes: Changes;
    }>;
    lastRevalidated(request: {
        tags: string[];
    }): Promise<Answer & {
        time: number;
    }>;
    write(request: Write): Promise<void>;
    revalidate(request: {
        tags: [tag: string, durations: Durations][];
    }): Promise<void>;
}
export type RequestOf<M extends keyof SiteCalls> = Parameters<SiteCalls[M]>[0];
export type ResultOf<M extends keyof SiteCalls> = Awaited<ReturnType<SiteCalls[M]>>;
