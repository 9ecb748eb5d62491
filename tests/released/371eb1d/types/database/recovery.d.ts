import type { Storage } from "../storage/adapter.js";
import { type Cleared, type Kept } from "./persistence.js";
export interface RecoverOptions {
    recover?: "refuse" | "salvage" | "evict" | "empty";
    onCleared?: (event: Cleared) => void;
    loadOnDemand?: boolean;
    takeOver?: boolean;
    config?: Readonly<Record<string, string | number>>;
    onLoading?: () => Promise<void>;
}
type Restart = () => Kept;
export declare const openStore: (instance: Kept, storage: Storage, options: RecoverOptions, restart?: Restart) => Promise<void>;
export declare const openStoreSync: (instance: Kept, storage: Storage, options: RecoverOptions, restart: Restart) => void;
export {};
