import { type Budget } from "./budget.js";
import { type Listener, type ScopedEngine } from "./engine.js";
import type { Claims } from "./token.js";
export type SavedInterests = readonly [keys: [string, string[]][], channels: string[]];
export declare class Interests {
    hasChanged: boolean;
    constructor(engine: ScopedEngine, budget: Budget, listener: Listener, claims: Claims, isSharded: boolean);
    save(): SavedInterests;
    restore([keys, channels]: SavedInterests): void;
    clear(): void;
    run(args: readonly Uint8Array[]): Uint8Array;
    pushFor(key: string): Uint8Array | undefined;
}
