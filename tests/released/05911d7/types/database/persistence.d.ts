import type { Door } from "../engine/door.js";
import type { Recovered } from "../engine/recovered.js";
import type { Storage, Store } from "../storage/adapter.js";
interface Kept {
    readonly door: Door;
    readonly closed: boolean;
    persistence: Persistence | undefined;
    work(work: () => void): void;
    tick(): void;
    arrange(): void;
    reap(): void;
}
export interface RecoverOptions {
    recover?: "refuse" | "salvage";
    takeOver?: boolean;
    config?: Readonly<Record<string, string | number>>;
    onLoading?: () => Promise<void>;
}
export declare const openStore: (instance: Kept, storage: Storage, options: RecoverOptions) => Promise<void>;
export declare const openStoreSync: (instance: Kept, storage: Storage, options: RecoverOptions) => void;
export declare class Persistence {
    readonly store: Store;
    readonly recovered: Recovered;
    onEmptied: ((done: Promise<void>) => void) | undefined;
    onEnd: (() => void) | undefined;
    constructor(instance: Kept, store: Store, recovered: Recovered);
    get holds(): boolean;
    get holdsReplies(): boolean;
    acknowledged(owes: boolean): Promise<void> | undefined;
    checkAcknowledged(session: number): void;
    after(replies?: boolean): void;
    pump(hurry?: boolean): void;
    written(): Promise<void>;
    durable(): Promise<void>;
    flush(): void;
    settle(): Promise<void>;
    close(): Promise<void>;
    abandon(): void;
}
export {};
