import { DurableObject } from "cloudflare:workers";
import { Cachelet } from "cachelet";
import type { Arg } from "../../engine/types.js";
import { type Size } from "../../errors/options.js";
import { type Attached, type Remote } from "../attached-session.js";
import { type MemberCalls } from "../cluster/member.js";
import type { ClusterName } from "../cluster/peers.js";
import { type Commands } from "./batch.js";
import { type ObjectContext } from "./context.js";
import { type RpcReply } from "./replies.js";
interface FieldTypes {
    get memoryLimit(): number;
    set memoryLimit(value: Size);
    get recover(): "refuse" | "salvage";
    set recover(value: string);
}
declare const FIELD_TYPES: unique symbol;
export declare class CacheletObject<Env = unknown> extends DurableObject<Env> {
    readonly [FIELD_TYPES]: FieldTypes;
    config: Readonly<Record<string, string | number>>;
    token: string | null | undefined;
    readOnlyToken: string | undefined;
    memoryLimit: this[typeof FIELD_TYPES]["memoryLimit"];
    recover: this[typeof FIELD_TYPES]["recover"];
    cacheletEvictOnLoad: boolean;
    cacheletLoadOnDemand: boolean;
    cacheletReplicaOf: string | undefined;
    cacheletCatchUp: number;
    constructor(ctx: ObjectContext, env: Env);
    get db(): Cachelet;
    get cacheletAlarmIsDue(): boolean;
    alarm(_info?: unknown): Promise<void>;
    cacheletCluster<M extends keyof MemberCalls>(cluster: ClusterName, call: M, ...args: Parameters<MemberCalls[M]>): Promise<Awaited<ReturnType<MemberCalls[M]>>>;
    cacheletAttach(cluster: ClusterName, index: number, epoch: number, slots: readonly number[] | undefined, write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached>;
    call(...args: Arg[]): Promise<RpcReply>;
    execute(commands: Commands, database: number | undefined, streams: true): Promise<Uint8Array | ReadableStream<Uint8Array>>;
    execute(commands: Commands, database?: number): Promise<Uint8Array>;
    attach(write: Remote<(bytes: Uint8Array) => unknown>, ended: Remote<() => unknown>): Promise<Attached>;
    durable(): Promise<void>;
    fetch(request: Request): Promise<Response>;
    webSocketMessage(socket: unknown, message: string | ArrayBuffer): Promise<void>;
    webSocketClose(socket: unknown, code: number, _reason?: string, _wasClean?: boolean): Promise<void>;
    webSocketError(socket: unknown, _error?: unknown): Promise<void>;
}
export {};
