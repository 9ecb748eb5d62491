import type { Door } from "../engine/door.js";
import type { Recovered } from "../engine/recovered.js";
import type { Store } from "../storage/adapter.js";
export interface Kept {
    readonly door: Door;
    readonly closed: boolean;
    persistence: Persistence | undefined;
    work(work: () => void): void;
    tick(): void;
    arrange(): void;
    reap(): void;
}
export interface Cleared {
    reason: "deleted" | "wiped" | "unreadable";
}
export declare const messageOf: (error: unknown) => string;
export declare class Persistence {
    readonly store: Store;
    readonly recovered: Recovered;
    onEmptied: ((done: Promise<void>, reason?: Cleared["reason"]) => void) | undefined;
    onEnd: (() => void) | undefined;
    constructor(instance: Kept, store: Store, recovered: Recovered, onCleared?: (event: Cleared) => void);
    wipe(): Promise<void>;
    get holds(): boolean;
    get holdsReplies(): boolean;
    acknowledged(owes: boolean): Promise<void> | undefined;
    checkAcknowledged(session: number): void;
    after(replies?: boolean): void;
    pump(hurry?: boolean): void;
    written(erasing?: "flushed" | "all"): Promise<void>;
    durable(): Promise<void>;
    flush(): void;
    settle(): Promise<void>;
    close(): Promise<void>;
    compact(): Promise<void>;
    abandon(): void;
}
