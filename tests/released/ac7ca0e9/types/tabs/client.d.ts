import { type CacheLimitOptions } from "../client/core/reply-cache.js";
import { AsyncClient } from "cachelet";
import { OpenOptions } from "../index.js";
import { Storage } from "../index.js";
export interface SharedOptions extends Omit<OpenOptions, "takeOver">, CacheLimitOptions {
    storage: Storage;
    earlyReads?: boolean;
}
export type Shared = AsyncClient & {
    readonly isLeader: boolean;
    wipe(): Promise<void>;
    readonly isLeading: boolean;
};
