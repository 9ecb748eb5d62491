import type { Arg, Reply } from "../resp/codec.js";
export interface ClientTraits {
    readonly identity?: string | object | undefined;
    readonly isServer?: boolean;
    isClusterProxy?(): boolean;
    readonly reads?: "in-process" | "nearby" | undefined;
    readonly readsLag?: boolean;
    isCached?(key: string): boolean;
    readonly readCache?: (() => ReadCache) | undefined;
    requireFreshReads?(): void;
    syncToken?(): string;
    withSyncToken?(token: string): Backend;
    readonly pollers?: Set<() => void> | undefined;
    readonly keySource?: KeySource;
}
export interface KeySource {
    follow(key: string, listener: () => void): () => void;
    read<T>(key: string, work: () => T, onExpired?: () => void): Promise<{
        data: Awaited<T>;
        isStale: boolean;
    }>;
}
export interface ReadCache {
    find(commands: readonly (readonly Arg[])[]): Reply[] | undefined;
    read(commands: readonly (readonly Arg[])[]): Promise<Reply[]>;
    invalidate(key: string): void;
}
export declare const TRAITS: unique symbol;
export declare const traitsOf: (client: object) => ClientTraits;
export interface CommandRunner {
    readonly database: number;
    readonly sendsSource?: boolean | undefined;
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    durable(): Promise<void>;
    close(): Promise<void>;
}
export interface Subscriber {
    push(items: Reply[], size: number): void;
    subscribed(): void;
    ended(error: unknown): void;
}
export interface SubscriptionHandle {
    readonly confirmed: Promise<void>;
    close(): void;
}
export type ScanPage<T> = (cursor: Arg) => Promise<T>;
export interface Backend extends CommandRunner {
    resumable?<T>(page: ScanPage<T>): ScanPage<T>;
    wait(args: readonly Arg[], binary: boolean, signal?: AbortSignal): Promise<Reply>;
    listen(args: readonly Arg[], binary: boolean, subscriber: Subscriber): SubscriptionHandle;
    client(): Backend;
    borrow?(): Promise<Backend>;
}
export interface SessionBackend extends Backend {
    readonly isIdle: boolean;
    readonly isSettled: boolean;
    readonly auth: readonly Arg[] | undefined;
    client(): SessionBackend;
    borrow?(): Promise<SessionBackend>;
}
