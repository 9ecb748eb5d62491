import type { Door } from "../../engine/door.js";
import type { Store } from "../../storage/adapter.js";
export interface StoreOwner {
    readonly door: Door;
    readonly closed: boolean;
    work(work: () => void): void;
    tick(): void;
    later(work: () => void, ms: number): void;
    arrange(): void;
    reap(): void;
}
export declare class StoreDriver {
    error: unknown;
    quotaError: unknown;
    generation: number;
    pauses: number;
    isStopped: boolean;
    constructor(owner: StoreOwner, store: Store, onIdle: () => void);
    get isBusy(): boolean;
    get isClosed(): boolean;
    act(isReplying: boolean, known?: number): void;
    run(mayBlock?: boolean): void;
    flush(): void;
    erase(): Promise<void>;
    checkPresence(): Promise<boolean>;
}
