import { DurableObject, RpcTarget } from "cloudflare:workers";
import type { Arg } from "../engine/types.js";
import { Cachelet } from "cachelet";
import type { Connection } from "../database/instance.js";
import { type Reply } from "../engine/resp.js";
import { type ObjectStorage } from "../storage/durable-object.js";
import { type ClusterName, type MemberCalls } from "./cluster/member.js";
export { cluster, type Cluster, type ClusterCost, type ClusterOptions, type ClusterStatus } from "./cluster/client.js";
export type { Region } from "./cluster/regions.js";
export { cacheletClient, type CacheletStub } from "./durable-object-client.js";
export interface ObjectContext {
    readonly id: unknown;
    readonly storage: ObjectStorage & {
        getAlarm(): Promise<number | null>;
        setAlarm(at: number): Promise<void>;
    };
    blockConcurrencyWhile<T>(work: () => Promise<T>): Promise<T>;
    acceptWebSocket(socket: unknown, tags?: string[]): void;
    getWebSockets(tag?: string): unknown[];
    abort(why?: string): void;
}
declare class Attached extends RpcTarget {
    constructor(connection: Connection);
    receive(bytes: Uint8Array): void;
    close(): void;
    [Symbol.dispose](): void;
}
type Remote<F> = F & {
    dup?(): Remote<F>;
};
export declare class CacheletObject<Env = unknown> extends DurableObject<Env> {
    config: Readonly<Record<string, string | number>>;
    token: string | null | undefined;
    readOnlyToken: string | undefined;
    memoryLimit: number;
    recover: "refuse" | "salvage";
    cacheletReplicaOf: string | undefined;
    cacheletCatchUp: number;
    constructor(ctx: ObjectContext, env: Env);
    get db(): Cachelet;
    alarm(): Promise<void>;
    cacheletCluster<M extends keyof MemberCalls>(cluster: ClusterName, call: M, ...args: Parameters<MemberCalls[M]>): Promise<Awaited<ReturnType<MemberCalls[M]>>>;
    cacheletAttach(cluster: ClusterName, index: number, epoch: number, slots: readonly number[] | undefined, write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached>;
    call(...args: Arg[]): Promise<Reply>;
    execute(commands: readonly (readonly Arg[])[], database: number | undefined, streams: true): Promise<Uint8Array | ReadableStream<Uint8Array>>;
    execute(commands: readonly (readonly Arg[])[], database?: number): Promise<Uint8Array>;
    attach(write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached>;
    durable(): Promise<void>;
    fetch(request: Request): Promise<Response>;
    webSocketMessage(socket: unknown, message: string | ArrayBuffer): Promise<void>;
    webSocketClose(socket: unknown, code: number): Promise<void>;
    webSocketError(socket: unknown): Promise<void>;
}
