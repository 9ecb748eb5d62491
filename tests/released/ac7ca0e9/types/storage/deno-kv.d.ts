import type { Storage } from "./adapter.js";
type Key = readonly (string | number | bigint | boolean | Uint8Array)[];
interface Entry {
    readonly value: unknown;
    readonly versionstamp: string | null;
}
interface Commit {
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
export interface KvLike {
    get(key: Key): Promise<Entry>;
    list(range: {
        start: Key;
        end: Key;
    }, options: {
        batchSize: number;
    }): AsyncIterable<{
        key: readonly unknown[];
    }>;
    atomic(): Commit;
    close(): void;
}
export interface DenoKVOptions {
    prefix?: readonly string[];
}
export declare function denoKV(database?: string | KvLike, options?: DenoKVOptions): Storage;
export {};
