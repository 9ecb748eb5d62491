import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { BaseStore, type LiveStore } from "./store.js";
export interface KeyOptions<D, T> {
    read?: (db: D, key: string) => T | Promise<T>;
    initial?: Awaited<T>;
}
export declare function limited(option: "read" | "write", result: unknown): unknown;
export declare class KeyStore<D extends Cachelet | AsyncClient, T> extends BaseStore<Awaited<T>> {
    reader: KeyOptions<D, T>["read"];
    hasValue: boolean;
    constructor(db: D, key: string, { read, initial }: KeyOptions<D, T>);
    tolerates(error: unknown): boolean;
    protected prepare(): void;
    protected cleared(): void;
    protected stopped(): void;
    protected read(): Promise<void> | undefined;
    protected reload(): Promise<void>;
}
export declare function liveKey<D extends Cachelet | AsyncClient, T = string | null>(db: D, key: string, options?: KeyOptions<D, T>): LiveStore<Awaited<T>>;
