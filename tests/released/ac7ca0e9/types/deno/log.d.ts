import type { SharedClock } from "./clock.js";
import { type Commit, type Key, type KvEntry, type KvRange } from "./kv.js";
export declare const LONG_PAGE_LENGTH = 500;
export declare const headKey: (base: Key, shard: number) => Key;
export interface Entry {
    readonly sequence: number;
    readonly writer: string;
    readonly time: number;
    readonly offset: number;
    readonly effects: Uint8Array | {
        readonly id: string;
        readonly parts: number;
    };
}
export interface Page {
    readonly entries: readonly Entry[];
    readonly head: string | undefined;
    readonly tickets: readonly KvEntry[];
    readonly readAt: number;
}
export interface Position {
    readonly sequence: number;
    readonly offset: number;
    readonly time: number;
    readonly writers: readonly (readonly [writer: string, sequence: number])[];
    readonly forgotten: number;
}
export declare const START: Position;
export declare class UndecidedCommit extends Error {
}
export type Amend = (commit: Commit, isLast: boolean) => void;
export declare class Log {
    readonly headKey: Key;
    sequence: number;
    offset: number;
    head: string | undefined;
    constructor(range: KvRange, clock: SharedClock, compacted: () => Promise<Position>);
    get position(): Position;
    set position({ sequence, offset, time, writers, forgotten }: Position);
    newTicketKey(sequence: number): Key;
    read(after?: number, previous?: Page): Promise<Page>;
    readLast(): Promise<Entry>;
    readRun(first: number, count: number): Promise<Entry[]>;
    readEach(sequences: readonly number[]): Promise<Entry[]>;
    partKey(sequence: number, id: string, index: number): Key;
    advance({ sequence, offset, time, writer }: Omit<Entry, "effects">): void;
    append(effects: Uint8Array, amend: Amend): Promise<{
        isCommitted: boolean;
        page?: Page;
    }>;
    trim(sequence: number): Promise<void>;
}
