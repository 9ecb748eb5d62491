import { type Duration } from "../errors/duration.js";
import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
export interface LockOptions {
    ttl?: Duration;
    wait?: Duration;
    signal?: AbortSignal;
    prefix?: string;
}
export declare function withLock<T>(db: Cachelet | AsyncClient, name: string, work: (signal: AbortSignal) => T | PromiseLike<T>, options?: LockOptions): Promise<T>;
