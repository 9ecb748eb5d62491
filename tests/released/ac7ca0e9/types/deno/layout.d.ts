import { type Commit, type Key, type Kv, type KvEntry } from "./kv.js";
export interface Layout {
    base: Key;
    shards: number;
    databases: number;
}
export interface Metadata {
    format: number;
    id: string;
    shards: number;
    databases: number;
}
export type Entry = KvEntry & {
    readonly key: Key;
};
export type State = Record<"metadata" | "shared" | "owner" | "manifest", Entry>;
export declare const FORMAT = 1;
export declare const MAX_SHARDS = 64;
export declare const MAX_DATABASES = 65536;
export declare const CLEANUP_PENDING = "cleanup pending";
export declare function isCount(value: unknown, max: number): value is number;
export declare class Location {
    readonly kv: Kv;
    readonly prefix: readonly string[];
    readonly name: string;
    readonly description: string;
    readonly sharedKey: Key;
    readonly ownerKey: Key;
    constructor(kv: Kv, prefix: readonly string[], name: string);
    read(): Promise<State>;
    parse(record: unknown): Metadata;
    layoutOf({ id, shards, databases }: Metadata): Layout;
    createLogs(metadata: Metadata): Commit;
    publish(commit: Commit, metadata: Metadata): Commit;
    share(commit: Commit, marker: true | typeof CLEANUP_PENDING): Commit;
    listOwnerObjects(limit: number): Promise<Key[]>;
    list(range: {
        prefix: Key;
    } | {
        start: Key;
        end: Key;
    }, limit: number, filter?: (_: Key) => boolean): Promise<Key[]>;
}
