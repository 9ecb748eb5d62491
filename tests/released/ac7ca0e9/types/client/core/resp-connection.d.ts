import { ReplyError } from "../../errors/index.js";
import type { Connection, ConnectionEvents, Exchange } from "./endpoint.js";
export interface Channel {
    send(bytes: Uint8Array, batch?: readonly Exchange[]): void;
    close(abort: boolean): void;
}
export type OpenChannel = (onData: (bytes: Uint8Array) => void) => Channel;
export declare class RespConnection implements Connection {
    lastError: ReplyError | undefined;
    hasBinaryPushes: boolean;
    constructor(events: ConnectionEvents, open: OpenChannel);
    get isBusy(): boolean;
    get partlyAnswered(): Exchange | undefined;
    send(batch: readonly Exchange[]): void;
    close(abort: boolean): void;
}
