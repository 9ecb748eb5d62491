import { AsyncClient } from "cachelet";
import type { Reply } from "../../resp/codec.js";
import { type Freshness, Journal } from "./journal.js";
import { type Command, type Store } from "./store.js";
export interface Durations {
    expire?: number;
}
export interface Stamp {
    position?: string | undefined;
    versions?: Map<string, string>;
}
export type Start = {
    position: string;
} | {
    time: number;
};
export interface TagRecord {
    id: string;
    version: string;
    dead: number;
    stale: number;
    until: number;
}
export interface Codec {
    serialize(entry: Stamp): Uint8Array;
    deserialize(bytes: Uint8Array): Stamp;
}
export declare function tagsIn(headers: Record<string, unknown> | undefined): string[];
export declare function recordOf(reply: Reply): TagRecord;
export declare function byClock({ dead, stale, until }: TagRecord, time: number): Freshness;
export declare class Entries {
    readonly store: Store;
    readonly journal: Journal;
    constructor(store: Store, codec: Codec, { trustsJournal }?: {
        trustsJournal?: boolean | undefined;
    });
    get recordTtl(): number;
    readRecord(tag: string): Command;
    get<T>(db: AsyncClient, key: string, describe: (entry: T) => {
        tags: readonly string[];
        time: number;
    }): Promise<{
        entry?: T;
        isStale?: boolean;
        renderedAt?: string | undefined;
        position: string | undefined;
    }>;
    stamp(db: AsyncClient, start: Start, tags: readonly string[], alsoCheck?: readonly string[]): Promise<Stamp | undefined>;
    set(db: AsyncClient, key: string, entry: Stamp, seconds?: number): Promise<void>;
    delete(db: AsyncClient, key: string): Promise<void>;
    createRecords(db: AsyncClient, listed: readonly string[]): Promise<Map<string, TagRecord>>;
    revalidate(db: AsyncClient, tags: readonly string[], durations?: Durations, isSplit?: boolean): Promise<void>;
    ensureJournal(db: AsyncClient): Promise<void>;
}
