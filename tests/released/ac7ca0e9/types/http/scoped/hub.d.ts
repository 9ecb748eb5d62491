import { Connection } from "../../database/instance.js";
import { Instance } from "cachelet";
import { Budget } from "./budget.js";
import { type ConnectionOwner, ScopedConnection, type ScopedTransport } from "./connection.js";
import { Interests } from "./interests.js";
import { type Rate } from "./limits.js";
import type { Revocation, RevocationStore } from "./revocation.js";
import { type Claims } from "./token.js";
export interface HubHost {
    readonly instance: Instance;
    readonly revocations: RevocationStore;
    readonly maxBytes?: number;
    secret(): string | null | undefined;
    ownsSlot?(slot: number): boolean | undefined;
    allowsHeartbeats?(): boolean;
}
export declare class ScopedHub implements ConnectionOwner {
    readonly name = "cachelet.scoped.1";
    readonly budget: Budget;
    constructor(host: HubHost);
    connect(transport: ScopedTransport): Connection;
    restore(transport: ScopedTransport, saved: string): Connection | undefined;
    revoke(revocation: Revocation): void;
    retainSlots(isRetained: (slot: number) => boolean): void;
    get allowsHeartbeats(): boolean;
    verify(token: string): Promise<Claims | undefined>;
    isRevoked({ user, issuedAt }: Claims): boolean;
    refuse(claims: Claims): string | undefined;
    join(connection: ScopedConnection, claims: Claims): {
        interests: Interests;
        rate: Rate;
    };
    leave(connection: ScopedConnection): void;
    schedule(connection: ScopedConnection): void;
    report(error: unknown): void;
}
