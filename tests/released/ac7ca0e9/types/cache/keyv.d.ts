import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
interface Entry {
    key: string;
    value: unknown;
    ttl?: number;
}
export interface KeyvStoreOptions {
    prefix?: string;
    useKeyPrefix?: boolean;
}
export declare class KeyvStore {
    readonly opts: Record<string, unknown>;
    namespace: string | undefined;
    constructor(db: Cachelet | AsyncClient, { prefix, useKeyPrefix }: KeyvStoreOptions);
    get capabilities(): undefined;
    get<Value = string>(key: string): Promise<Value | undefined>;
    getMany<Value = string>(keys: string[]): Promise<(Value | undefined)[]>;
    set(key: string, value: unknown, ttl?: number): Promise<boolean>;
    setMany(entries: Entry[]): Promise<boolean[]>;
    setMany(entries: Entry[]): Promise<void>;
    setMany(entries: Entry[]): Promise<boolean[]>;
    has(key: string): Promise<boolean>;
    hasMany(keys: string[]): Promise<boolean[]>;
    delete(key: string): Promise<boolean>;
    deleteMany(keys: string[]): Promise<boolean>;
    clear(): Promise<void>;
    iterator<Value = string>(namespace?: string): AsyncGenerator<[key: string, value: Awaited<Value>], void, undefined>;
    disconnect(): Promise<void>;
    on(event?: string, listener?: (error: unknown) => void): this;
}
export declare function keyvStore(db: Cachelet | AsyncClient, options?: KeyvStoreOptions): KeyvStore;
export {};
