import { StorageTakenError } from "../../errors/index.js";
import type { Store } from "../adapter.js";
export declare const SAVE_POINTS = "10 1 2 2000";
export interface DeletionOptions {
    ifDeleted?: "empty" | "restore";
}
export declare function checkIfDeleted({ ifDeleted }: DeletionOptions): "empty" | "restore";
export declare const heldHere: Map<string, Store>;
export declare function takenError(description: string, advice: string, cause?: unknown): StorageTakenError;
interface Database {
    readonly closed: boolean;
    close(): Promise<void>;
}
export declare function enqueue<T extends Database>(description: string, open: () => Promise<T>): Promise<T>;
export {};
