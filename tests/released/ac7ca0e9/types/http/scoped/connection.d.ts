import type { Connection, Transport } from "../../database/connection.js";
import { type Budget } from "./budget.js";
import { type Listener } from "./engine.js";
import type { Interests } from "./interests.js";
import * as limits from "./limits.js";
import type { Claims } from "./token.js";
export interface ScopedTransport extends Transport {
    save?(state: string | null): void;
}
export interface ConnectionOwner {
    readonly budget: Budget;
    readonly allowsHeartbeats: boolean;
    verify(token: string): Promise<Claims | undefined>;
    isRevoked(claims: Claims): boolean;
    refuse(claims: Claims): string | undefined;
    join(connection: ScopedConnection, claims: Claims): {
        interests: Interests;
        rate: limits.Rate;
    };
    leave(connection: ScopedConnection): void;
    schedule(connection: ScopedConnection): void;
    report(error: unknown): void;
}
export declare class ScopedConnection implements Connection, Listener {
    constructor(owner: ConnectionOwner, transport: ScopedTransport, saved?: string);
    get claims(): Claims | undefined;
    receive(bytes: Uint8Array): void;
    changed(key: string): void;
    published(push: Uint8Array): void;
    interrupted(): void;
    serve(): void;
    probe(): void;
    revoke(): void;
    end(error: string): void;
    drained(): void;
    close(): void;
}
