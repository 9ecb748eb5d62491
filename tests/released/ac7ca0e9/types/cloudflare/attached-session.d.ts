import { RpcTarget } from "cloudflare:workers";
import type { Connection, Transport } from "../database/connection.js";
export type Remote<F> = F & Partial<Disposable> & {
    dup?(): Remote<F>;
};
export declare class Attached extends RpcTarget {
    constructor(session: Pick<Connection, "receive" | "close">);
    receive(bytes: Uint8Array): void;
    close(): void;
    [Symbol.dispose](): void;
}
export declare function attach(write: Remote<(bytes: Uint8Array, metadata?: unknown) => unknown>, ended: Remote<() => unknown>, connect: (transport: Transport) => Connection, onClose?: () => void, metadata?: () => unknown): Attached;
