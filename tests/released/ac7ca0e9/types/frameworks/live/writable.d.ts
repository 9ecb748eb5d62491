import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { type KeyOptions, KeyStore } from "./key.js";
export interface WritableKeyOptions<D, T> extends KeyOptions<D, T> {
    write?: (db: D, key: string, value: NonNullable<Awaited<T>>) => unknown;
    onError?: (error: unknown) => void;
}
export interface WritableKey<T> {
    subscribe(this: void, listener: (value: T | undefined) => void): () => void;
    get(this: void): T | undefined;
    set(this: void, value: T): Promise<boolean>;
}
export declare function report({ onError }: {
    onError?: (error: unknown) => void;
}, error: unknown): void;
export declare class WritableStore<D extends Cachelet | AsyncClient, T> extends KeyStore<D, T> {
    options: WritableKeyOptions<D, T>;
    constructor(db: D, key: string, options: WritableKeyOptions<D, T>);
    readonly set: (value: Awaited<T>) => Promise<boolean>;
    protected read(): Promise<void> | undefined;
    protected cleared(): void;
    protected stopped(): void;
}
export declare function writableKey<D extends Cachelet | AsyncClient, T = string | null>(db: D, key: string, options?: WritableKeyOptions<D, T>): WritableKey<Awaited<T>>;
