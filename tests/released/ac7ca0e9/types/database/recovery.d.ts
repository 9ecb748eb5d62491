import type { Storage } from "../storage/adapter.js";
import { AttachedStore, type Cleared } from "./store/attached.js";
import type { StoreOwner } from "./store/driver.js";
export interface RecoverOptions {
    recover?: "refuse" | "salvage" | "evict" | "empty";
    onCleared?: (event: Cleared) => void;
    loadOnDemand?: boolean;
    takeOver?: boolean;
    config?: Readonly<Record<string, string | number>>;
    onLoading?: () => Promise<void>;
}
type Target = StoreOwner & {
    persistence: AttachedStore | undefined;
};
type Restart = () => Target;
export declare const openStore: (instance: Target, storage: Storage, options: RecoverOptions, restart?: Restart) => Promise<void>;
export declare const openStoreSync: (instance: Target, storage: Storage, options: RecoverOptions, restart: Restart) => void;
export {};
