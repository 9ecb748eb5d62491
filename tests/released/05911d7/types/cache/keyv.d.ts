import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
interface Entry {
    key: string;
    value: string;
    ttl?: number;
}
export interface KeyvStoreOptions {
    prefix?: string;
}
export declare class KeyvStore {
    readonly opts: Record<string, unknown>;
    namespace: string | undefined;
    constructor(db: Cachelet | Portable, { prefix }: KeyvStoreOptions);
    get(key: string): Promise<string | undefined>;
    getMany(keys: string[]): Promise<(string | undefined)[]>;
    set(key: string, value: string, ttl?: number): Promise<boolean>;
    setMany(entries: Entry[]): Promise<boolean[]>;
    has(key: string): Promise<boolean>;
    hasMany(keys: string[]): Promise<boolean[]>;
    delete(key: string): Promise<boolean>;
    deleteMany(keys: string[]): Promise<boolean>;
    clear(): Promise<void>;
    iterator(namespace?: string): AsyncGenerator<[key: string, value: string], void, undefined>;
    disconnect(): Promise<void>;
    on(): this;
}
export declare function keyvStore(db: Cachelet | Portable, options?: KeyvStoreOptions): KeyvStore;
export {};
