import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import { type Feed } from "./feed.js";
export interface LiveState<T> {
    readonly data: T | undefined;
    readonly error: unknown;
    readonly loading: boolean;
    readonly stale?: true | undefined;
}
export interface LiveStore<T> {
    subscribe(this: void, listener: (state: LiveState<T>) => void): () => void;
    get(this: void): LiveState<T>;
    refresh(this: void): Promise<void>;
}
export declare abstract class BaseStore<T> implements LiveStore<T> {
    protected state: LiveState<T>;
    protected clears: number;
    constructor(db: Cachelet | AsyncClient, key: string, initial: T | undefined);
    protected abstract read(): Promise<void> | undefined;
    protected abstract reload(): Promise<void>;
    protected prepare(): void;
    protected reset(): void;
    protected cleared(): void;
    protected started(): void;
    protected stopped(): void;
    readonly get: () => LiveState<T>;
    readonly refresh: () => Promise<void>;
    readonly subscribe: (listener: (state: LiveState<T>) => void) => (() => void);
    protected get feed(): Feed | undefined;
    protected get isOutdated(): boolean;
    protected dropValue(): void;
    protected readAgain(): Promise<void>;
    protected retryLater(): void;
    protected fail(error: unknown, stale?: true): void;
    protected update(changes: Partial<LiveState<T>>): void;
}
