import type { Recovered } from "../../engine/recovered.js";
import type { Store } from "../../storage/adapter.js";
import { type StoreOwner } from "./driver.js";
export interface Cleared {
    reason: "deleted" | "wiped" | "unreadable";
}
export declare const isInBrowser: (store: Store) => boolean;
export declare class AttachedStore {
    readonly store: Store;
    readonly recovered: Recovered;
    onEmptied: ((done: Promise<void>, reason?: Cleared["reason"]) => void) | undefined;
    onEnd: (() => void) | undefined;
    constructor(owner: StoreOwner, store: Store, recovered: Recovered, onCleared?: (event: Cleared) => void);
    after(isReplying?: boolean, action?: number): void;
    pump(): void;
    together<T>(work: () => T): T;
    get holds(): boolean;
    get holdsReplies(): boolean;
    acknowledged(hasWritten: boolean): Promise<void> | undefined;
    checkAcknowledged(session: number): void;
    durable(): Promise<void>;
    flush(): void;
    flushEagerly(): void;
    wipe(): Promise<void>;
    settle(): Promise<void>;
    compact(): Promise<void>;
    close(): Promise<void>;
    abandon(): void;
}
