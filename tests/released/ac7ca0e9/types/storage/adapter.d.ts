export type Awaitable<T> = T | Promise<T>;
export type Operation = {
    readonly kind: "put";
    readonly name: string;
    readonly bytes: Uint8Array;
} | {
    readonly kind: "append";
    readonly name: string;
    readonly bytes: Uint8Array;
} | {
    readonly kind: "delete";
    readonly name: string;
};
export interface Limits {
    readonly object: number;
    readonly operations: number;
    readonly bytes: number;
}
export interface Store {
    readonly description: string;
    readonly limits: Limits;
    readonly synchronous: boolean;
    readonly atomic: boolean;
    readonly appends: boolean;
    readonly logs: boolean;
    readonly flushing?: number;
    readonly eventual: boolean;
    readonly writeTimeout?: number;
    readonly patience?: number;
    readonly savePoints?: string;
    readonly inBrowser?: boolean;
    readonly discarded?: string | undefined;
    onEmptied?(listener: (done: Promise<void>) => void): void;
    hold?(): void;
    late?(name: string): Promise<Uint8Array | undefined>;
    get(name: string): Awaitable<Uint8Array | undefined>;
    read?(name: string, offset: number, target: Uint8Array): Awaitable<number | undefined>;
    list(prefix: string): Awaitable<string[]>;
    write(operations: readonly Operation[], durable: boolean): Awaitable<void>;
    clear?(): Awaitable<void>;
    sync(): Awaitable<void>;
    present?(): Promise<boolean>;
    close(): Awaitable<void>;
}
export interface Storage {
    readonly description: string;
    open(options?: {
        takeOver?: boolean;
        discard?: boolean;
    }): Awaitable<Store>;
}
export interface InstantStorage extends Storage {
    open(options?: {
        takeOver?: boolean;
    }): Store;
}
