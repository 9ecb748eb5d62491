import type { InstantStorage, Operation, Store } from "../adapter.js";
export declare const isName: (text: string) => boolean;
export declare function check({ description, limits, appends }: Store, operations: readonly Operation[]): void;
export declare const closed: (description: string, cause?: unknown) => import("../../errors/classes.js").StorageError;
export declare const after: (prefix: string) => string;
export declare class Owners<Place extends object, Owner extends Store> {
    storage(place: Place, description: string, make: () => Owner): InstantStorage;
    check(place: Place, owner: Owner): void;
    release(place: Place, owner: Owner): void;
}
