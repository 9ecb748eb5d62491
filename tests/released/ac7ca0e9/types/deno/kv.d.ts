import { StorageError } from "../errors/index.js";
import type { Read, ReadAhead } from "./read-ahead.js";
export type Key = readonly (string | number)[];
export interface KvEntry {
    readonly key: readonly unknown[];
    readonly value: unknown;
    readonly versionstamp: string | null;
}
export interface Commit {
    check(entry: {
        key: Key;
        versionstamp: string | null;
    }): Commit;
    set(key: Key, value: unknown): Commit;
    delete(key: Key): Commit;
    commit(): Promise<{
        ok: boolean;
        versionstamp?: string;
    }>;
}
export interface Kv {
    get(key: Key): Promise<KvEntry>;
    getMany(keys: readonly Key[]): Promise<readonly KvEntry[]>;
    list(selector: {
        start: Key;
        end: Key;
    } | {
        prefix: Key;
    }, options?: {
        limit?: number;
        batchSize?: number;
        reverse?: boolean;
    }): AsyncIterable<KvEntry>;
    atomic(): Commit;
    watch(keys: readonly Key[]): ReadableStream<readonly KvEntry[]>;
}
export declare const MAX_VALUE_BYTES = 65536;
export declare const PARTS_PER_COMMIT = 11;
export declare const MAX_GET_MANY = 10;
export declare const DELETES_PER_COMMIT = 100;
export declare const DEFAULT_TIMEOUT_MS = 10000;
export declare class KvError extends StorageError {
    readonly isTransient: boolean;
    readonly mayHaveRun: boolean;
    constructor(message: string, cause: unknown, isTransient: boolean, mayHaveRun: boolean);
}
export declare class Retrier {
    constructor(timeout: number);
    run<T>(work: () => Promise<T>): Promise<T>;
    close(): void;
}
export declare const retrying: <T>(work: () => Promise<T>) => Promise<T>;
export declare class KvRange {
    readonly description: string;
    readonly readAhead: ReadAhead;
    constructor(kv: Kv, prefix: Key, description: string, retrier: Retrier, readAhead: ReadAhead);
    key(...parts: Key): Key;
    get(key: Key): Promise<KvEntry>;
    getMany(keys: readonly Key[]): Promise<readonly KvEntry[]>;
    list(start: Key, end: Key, limit: number, reverse?: boolean): Promise<KvEntry[]>;
    commit(fill: (commit: Commit) => void): Promise<string | undefined>;
    watch(key: Key): ReadableStream<readonly KvEntry[]>;
    partReads(keys: Iterable<Key>, partBytes: number): Generator<Read<Uint8Array[]>, void, undefined>;
    deleteRange(start: Key, end: Key): Promise<void>;
    corrupt(what: string, cause?: unknown): StorageError;
}
export declare class MissingPart extends Error {
}
