import type { Reply } from "../../resp/codec.js";
import type { Args } from "./endpoint.js";
export declare const readsOneKey: (args: readonly import("../../resp/codec.js").Arg[]) => boolean;
export declare const isText: (args: Args) => boolean;
export declare function sizeOf(reply: Reply): number;
export declare function copyOf(reply: Reply, prototype: object | null): Reply;
export interface StoredEntry {
    readonly id: string;
    readonly keys: readonly string[];
    size: number;
}
export interface Limits {
    readonly maxEntries?: number;
    readonly maxBytes: number;
}
export declare class ReplyStore<E extends StoredEntry> {
    get isEmpty(): boolean;
    get(id: string): E | undefined;
    add(entry: E, limits: Limits): void;
    grow(entry: E, size: number, { maxEntries, maxBytes }: Limits): void;
    delete(entry: E): void;
    invalidate(key: string): void;
    clear(): void;
}
