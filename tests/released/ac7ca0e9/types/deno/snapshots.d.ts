import type { SharedClock } from "./clock.js";
import { type KvRange } from "./kv.js";
import { type Log, type Position } from "./log.js";
import type { Replica } from "./replica.js";
export interface Snapshot {
    readonly id: string;
    readonly parts: number;
    readonly position: Position;
    readonly memory?: number;
    readonly versionstamp: string | null;
}
export type AtRest = <T>(work: (replica: Replica) => T) => Promise<T>;
export declare function readSnapshot(range: KvRange): Promise<Snapshot>;
export declare function partsOf(range: KvRange, snapshot: Snapshot): AsyncGenerator<Uint8Array, void, undefined>;
export declare class Compactor {
    idle: Promise<unknown>;
    constructor(range: KvRange, log: Log, clock: SharedClock, atRest: AtRest);
    loaded(snapshot: Snapshot): void;
    committed(from: number, to: number, isFlush: boolean): void;
    review(replica: Replica, isClosing: boolean): void;
    compact(): Promise<void>;
}
