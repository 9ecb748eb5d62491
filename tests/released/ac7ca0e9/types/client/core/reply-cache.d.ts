import { type Size } from "../../errors/options.js";
import type { Reply } from "../../resp/codec.js";
import type { Args } from "./endpoint.js";
import { type Limits, ReplyStore, type StoredEntry } from "./reply-store.js";
export interface CacheLimitOptions {
    cacheSize?: number;
    cacheBytes?: Size;
}
export declare function cacheLimits(cacheSize?: number, cacheBytes?: Size): Required<Limits>;
interface Entry extends StoredEntry {
    readonly reply: Promise<Reply>;
    expiresAt: number;
}
export declare function cacheId(args: Args, binary: boolean): string | undefined;
export declare class ReplyCache extends ReplyStore<Entry> {
    readonly limits: Required<Limits>;
    constructor(limits: Required<Limits>);
    find(id: string): Promise<Reply> | undefined;
    hasString(key: string): boolean;
    fetch(id: string, args: Args, send: (commands: Args[]) => Promise<Reply[]>): Promise<Reply>;
    applyPush([kind, keys]: Reply[]): void;
    changed(args: Args): void;
}
export {};
