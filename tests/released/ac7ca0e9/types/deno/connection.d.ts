import type { Connection, ConnectionEvents, Exchange, Role } from "../client/core/endpoint.js";
import type { Door } from "../engine/door.js";
import { type Reply } from "../resp/codec.js";
export interface Task {
    readonly connection: ShardConnection;
    readonly exchange: Exchange;
    readonly replies: Reply[];
}
export interface Dispatcher {
    enqueue(task: Task): void;
    requeue(tasks: readonly Task[]): void;
    closed(connection: ShardConnection): void;
}
export declare class ShardConnection implements Connection {
    readonly isLocal = true;
    readonly canDrain: boolean;
    readonly events: ConnectionEvents;
    session: number | undefined;
    blocked: Task | undefined;
    isClosed: boolean;
    constructor(shard: Dispatcher, events: ConnectionEvents, role: Role);
    get isListening(): boolean;
    send(batch: readonly Exchange[]): void;
    close(): void;
    sessionIn(door: Door): number;
    acknowledge(task: Task, replies: readonly Reply[]): void;
    receive(output: Uint8Array): void;
    fail(task: Task, error: unknown, mayHaveRun: boolean): boolean;
    lose(cause: unknown): void;
    abort(cause: unknown): void;
    shutDown(error: unknown): void;
    detach(cause: unknown): void;
}
