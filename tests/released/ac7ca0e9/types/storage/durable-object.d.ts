import type { InstantStorage } from "./adapter.js";
export interface ObjectStorage {
    deleteAll?(...options: never[]): Promise<void>;
    readonly sql: {
        exec(query: string, ...bindings: unknown[]): {
            toArray(): Record<string, unknown>[];
        };
    };
    transactionSync<T>(work: () => T): T;
}
export declare function durableObject(storage: ObjectStorage, options?: {
    onRollback?: (why: string) => void;
}): InstantStorage;
