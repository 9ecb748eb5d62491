import type { Arg, Reply } from "../../resp/codec.js";
import type { ClientTraits } from "../backend.js";
import { type Duration } from "../../errors/duration.js";
export type Args = readonly Arg[];
export type Role = "shared" | "exclusive" | "blocking" | "subscription";
export interface Exchange {
    readonly commands: readonly Args[];
    readonly atomic: boolean;
    readonly multiAt?: number | undefined;
    readonly binary: boolean;
    readonly isStateful?: boolean;
    readonly isRetry?: boolean;
    resolve(replies: Reply[]): void;
    reject(error: unknown): void;
}
export interface Loss {
    readonly cause?: unknown;
    readonly error?: unknown;
    readonly isPermanent?: boolean;
    readonly failover?: "orderly" | "abrupt";
    readonly changedNothing?: boolean;
    hadNoEffect?(exchange: Exchange): boolean;
}
export interface ConnectionEvents {
    active(): void;
    push(items: Reply[], size: number): void;
    lost(loss: Loss): void;
    unanswered(): Exchange[];
}
export interface Connection {
    readonly ready?: Promise<void> | undefined;
    readonly canDrain?: boolean;
    readonly isLocal?: boolean | undefined;
    readonly isPaused?: boolean;
    send(batch: readonly Exchange[]): void;
    close(abort: boolean): void;
}
export interface Clears {
    readonly count: number;
    readonly listeners: Set<() => void>;
    wipeKnown?(seed?: StringValues): Promise<void>;
}
export type StringValues = Readonly<Record<string, string>>;
export interface StartupAccess {
    watch(keys: readonly string[], listener: () => void): () => void;
    readonly values: StringValues | undefined;
    replace(seed: StringValues): Promise<"replaced" | "changed" | "unavailable">;
    readonly replacing: Promise<unknown> | undefined;
}
export declare const clearedCause: () => Error;
export interface Visits {
    readonly count: number;
    readonly isAway: boolean;
}
export interface EndpointTraits extends ClientTraits {
    readonly clears?: Clears;
    readonly startup?: StartupAccess;
    readonly isStarting?: () => boolean;
    readonly isColdStart?: () => boolean;
}
export interface Endpoint {
    readonly name: string;
    readonly traits?: EndpointTraits;
    open(events: ConnectionEvents, role: Role): Connection;
    readonly handshake?: readonly Args[];
    readonly connectTimeout?: number;
    readonly commandTimeout?: number;
    readonly maxRetries?: number;
    readonly maxBackoff?: number;
    readonly hasHeartbeats?: boolean;
    readonly visits?: Visits;
    readonly maxConnections?: number;
    readonly closesIdle?: boolean;
    readonly refusesBlocking?: boolean;
    readonly cancelsByClosing?: boolean;
    readonly pendingCommit?: Promise<void> | undefined;
    readonly isServer?: boolean;
    isDown?: boolean;
    collector?: {
        schedule(send: () => void): void;
        flush(): void;
    };
    durable?(answered?: () => Promise<void>): Promise<void>;
}
export declare function timeoutOption(name: string, given: Duration): number;
