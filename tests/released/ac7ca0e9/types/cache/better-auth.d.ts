import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
export interface BetterAuthStorageOptions {
    prefix?: string;
}
export interface BetterAuthStorage {
    get(key: string): Promise<string | null>;
    getAndDelete(key: string): Promise<string | null>;
    set(key: string, value: string, ttl?: number): Promise<void>;
    delete(key: string): Promise<void>;
    increment(key: string, ttl: number): Promise<number>;
}
export declare function betterAuthStorage(db: Cachelet | AsyncClient, options?: BetterAuthStorageOptions): BetterAuthStorage;
