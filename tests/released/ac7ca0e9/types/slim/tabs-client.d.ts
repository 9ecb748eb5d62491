import { type CacheLimitOptions } from "../client/core/reply-cache.js";
import { AsyncClient } from "cachelet/slim";
import { OpenOptions } from "../slim.js";
import { Storage } from "../slim.js";
export interface SharedOptions extends Omit<OpenOptions, "takeOver">, CacheLimitOptions {
    storage: Storage;
    earlyReads?: boolean;
}
export type Shared = AsyncClient & {
    readonly isLeader: boolean;
    wipe(): Promise<void>;
    readonly isLeading: boolean;
};
