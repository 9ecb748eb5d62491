import type { Arg, Reply } from "../../resp/codec.js";
import type { ClientTraits } from "../backend.js";
export type Args = readonly Arg[];
export type Role = "shared" | "exclusive" | "blocking" | "subscription";
export interface Exchange {
    readonly commands: readonly Args[];
    readonly atomic: boolean;
    readonly binary: boolean;
    readonly isStateful?: boolean;
    resolve(replies: Reply[]): void;
    reject(error: unknown): void;
}
export interface Loss {
    readonly cause?: unknown;
    readonly error?: unknown;
    readonly isPermanent?: boolean;
    readonly changedNothing?: boolean;
    hadNoEffect?(exchange: Exchange): boolean;
}
export interface ConnectionEvents {
    active(): void;
    push(items: Reply[], size: number): void;
    lost(loss: Loss): void;
}
export interface Connection {
    readonly ready?: Promise<void> | undefined;
    readonly canDrain?: boolean;
    readonly isLocal?: boolean | undefined;
    send(batch: readonly Exchange[]): void;
    close(abort: boolean): void;
}
export interface Clears {
    readonly count: number;
    readonly listeners: Set<() => void>;
}
export declare const clearedCause: () => Error;
export interface EndpointTraits extends ClientTraits {
    readonly clears?: Clears;
}
export interface Endpoint {
    readonly name: string;
    readonly traits?: EndpointTraits;
    open(events: ConnectionEvents, role: Role): Connection;
    readonly handshake?: readonly Args[];
    readonly connectTimeout?: number;
    readonly commandTimeout?: number;
    readonly maxConnections?: number;
    idleTimeout?(role: Role): number;
    readonly isServer?: boolean;
    isDown?: boolean;
    collector?: {
        schedule(send: () => void): void;
        flush(): void;
    };
    durable?(): Promise<void>;
}
export declare function timeoutOption(name: string, milliseconds: number): number;
