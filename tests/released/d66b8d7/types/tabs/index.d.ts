import { type CacheLimitOptions } from "../client/core/reply-cache.js";
import { type OpenOptions } from "../index.js";
import { AsyncClient } from "cachelet";
import { type Storage } from "../index.js";
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export interface SharedOptions extends Omit<OpenOptions, "takeOver">, CacheLimitOptions {
    storage: Storage;
    earlyReads?: boolean;
}
export type Shared = AsyncClient & {
    readonly isLeader: boolean;
    wipe(): Promise<void>;
    readonly isLeading: boolean;
};
export declare function openShared(name: string, options: SharedOptions): Promise<Shared>;
