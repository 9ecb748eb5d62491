import { type Duration } from "../../errors/duration.js";
import { type Grant, type ScopeEntry } from "./scope.js";
export interface TokenOptions {
    user?: string | number;
    read?: readonly ScopeEntry[];
    subscribe?: readonly ScopeEntry[];
    expiresIn?: Duration;
}
export interface Claims {
    readonly user?: string;
    readonly id?: string;
    readonly read: readonly Grant[];
    readonly subscribe: readonly Grant[];
    readonly slot: number;
    readonly issuedAt: number;
    readonly expiresAt: number;
}
export declare const MIN_SECRET_LENGTH = 32;
export declare const MAX_LIFETIME_MS: number;
export declare const MAX_CLOCK_SKEW_MS = 60000;
export declare function userOf(user: unknown): string;
export declare function createToken(secret: string, options: TokenOptions): Promise<string>;
export declare function verifyToken(secret: string, token: string): Promise<Claims | undefined>;
