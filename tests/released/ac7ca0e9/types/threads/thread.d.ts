import type { Connection as ClientConnection, ConnectionEvents, Endpoint } from "../client/core/endpoint.js";
import { Cachelet } from "cachelet";
export interface Opening {
    module: WebAssembly.Module;
    config: Readonly<Record<string, string | number>>;
    memoryLimit: number;
    storage?: string | undefined;
    part: number;
    parts: number;
}
interface ControlRequest {
    id: number;
    order: "open" | "durable" | "close";
    opening?: Opening;
}
type ControlResult = {
    id: number;
    error?: {
        name: string;
        message: string;
    };
};
type SessionData = [session: number, bytes: Uint8Array | null, isNew?: true];
export type ToThread = ControlRequest | SessionData;
export type FromThread = ControlResult | SessionData;
export declare class Thread implements Endpoint {
    readonly name = "a worker thread";
    error: unknown;
    constructor(post: (message: ToThread) => void);
    hear(message: FromThread): void;
    lose(error: unknown): void;
    ask(order: ControlRequest["order"], opening?: Opening): Promise<void>;
    durable(): Promise<void>;
    open(events: ConnectionEvents): ClientConnection;
}
export declare function host(post: (message: FromThread) => void, open: (opening: Opening) => Promise<Cachelet>): (message: ToThread) => void;
export {};
