import { type Commit, type KvEntry, type KvRange } from "./kv.js";
import type { Log } from "./log.js";
export declare class Turns {
    constructor(range: KvRange, log: Log);
    get hasTicket(): boolean;
    get isQueued(): boolean;
    get mayWrite(): boolean;
    get isOver(): boolean;
    observe(tickets: readonly KvEntry[], roundTrip: number): void;
    countRound(requests: number): void;
    acquire(conflicts: number, avoidsRollback: boolean, catchUp: () => Promise<void>): Promise<void>;
    renew(commit: Commit): void;
    end(expectsMore: boolean): {
        amend(commit: Commit): void;
        done(): void;
    };
    release(): Promise<void>;
}
