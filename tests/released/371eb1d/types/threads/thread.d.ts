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
interface Question {
    id: number;
    order: "open" | "durable" | "close";
    opening?: Opening;
}
type Answer = {
    id: number;
    error?: {
        name: string;
        message: string;
    };
};
type Piece = [session: number, bytes: Uint8Array | null, isNew?: true];
export type ToThread = Question | Piece;
export type FromThread = Answer | Piece;
export declare class Thread implements Endpoint {
    readonly name = "a worker thread";
    error: unknown;
    constructor(say: (message: ToThread) => void);
    hear(message: FromThread): void;
    lose(error: unknown): void;
    ask(order: Question["order"], opening?: Opening): Promise<void>;
    durable(): Promise<void>;
    open(events: ConnectionEvents): ClientConnection;
}
export declare function host(say: (message: FromThread) => void, open: (opening: Opening) => Promise<Cachelet>): (message: ToThread) => void;
export {};
