import type { Connection, Transport } from "../database/instance.js";
import { type Executor } from "../client/portable.js";
import { Portable } from "cachelet";
import { type Arg, type Reply } from "../engine/resp.js";
export interface CacheletStub {
    execute(commands: readonly (readonly Arg[])[], database: number, streams: true): Promise<Uint8Array | ReadableStream<Uint8Array>>;
    attach(write: (bytes: Uint8Array) => void, ended: () => void): unknown;
    durable(): Promise<void>;
}
export declare function cacheletClient(stub: unknown): Portable;
export declare class RemoteExecutor implements Executor {
    database: number;
    constructor(stub: CacheletStub, isSession: boolean, resp2?: boolean);
    connect(transport: Transport): Connection;
    arrived(): Promise<void>;
    whyEnded(): unknown;
    attend(): () => void;
    run(args: readonly Arg[], binary: boolean): Promise<Reply>;
    batch(commands: readonly (readonly Arg[])[], atomic: boolean, binary: boolean): Promise<Reply[] | null>;
    durable(): Promise<void>;
    client(): Executor;
    close(): Promise<void>;
}
