import type { Args, ConnectionEvents, Endpoint, Role } from "../client/core/endpoint.js";
import type { Reply } from "../resp/codec.js";
import { type Dispatcher, ShardConnection, type Task } from "./connection.js";
import { type KvRange } from "./kv.js";
import { type SynchronizerOptions } from "./synchronizer.js";
export interface ShardOptions extends SynchronizerOptions {
    readonly maxStale: number;
    readonly pollInterval: number;
    readonly commandTimeout: number;
}
export declare class Shard implements Endpoint, Dispatcher {
    readonly name: string;
    readonly commandTimeout: number;
    readonly cancelsByClosing = true;
    constructor(range: KvRange, options: ShardOptions);
    get pendingCommit(): Promise<void> | undefined;
    open(events: ConnectionEvents, role: Role): ShardConnection;
    durable(): Promise<void>;
    compact(): Promise<void>;
    drain(): Promise<void>;
    close(): void;
    readStale(database: number, commands: readonly Args[], binary: boolean): Reply[] | undefined;
    requireFreshReads(): void;
    enqueue(task: Task): void;
    requeue(tasks: readonly Task[]): void;
    closed(connection: ShardConnection): void;
}
