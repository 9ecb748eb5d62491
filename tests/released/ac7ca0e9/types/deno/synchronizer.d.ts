import type { SharedClock } from "./clock.js";
import { type KvRange } from "./kv.js";
import { Log, type Page } from "./log.js";
import { Replica, type ReplicaOptions } from "./replica.js";
import { type Snapshot } from "./snapshots.js";
import { Turns } from "./turns.js";
export interface SynchronizerOptions {
    readonly clock: SharedClock;
    readonly engine: Omit<ReplicaOptions, "now">;
}
export interface SynchronizerEvents {
    loaded(snapshot: Snapshot): void;
    applied(replica: Replica): void;
    progressed(): void;
    discarded(cause: unknown): void;
}
export interface Outcome {
    readonly isAccepted: boolean;
    readonly page?: Page | undefined;
}
export declare class Synchronizer {
    readonly log: Log;
    readonly turns: Turns;
    replica: Replica | undefined;
    currentAt: number;
    constructor(range: KvRange, options: SynchronizerOptions, events: SynchronizerEvents);
    get isProbablyCurrent(): boolean;
    catchUp(page?: Page): Promise<void>;
    acquireTurn(conflicts: number, avoidsRollback: boolean): Promise<void>;
    releaseTurn(): Promise<void>;
    append(effects: Uint8Array, expectsMore: boolean, avoidsRollback: boolean): Promise<Outcome>;
    validate(): Promise<Outcome>;
    rollBack(): void;
    discard(cause: unknown): void;
    close(): void;
}
