export declare const REVOKE_PATH = "/revoke-tokens";
export type Revocation = readonly [user: string, until: number];
export interface RevocationStore {
    revokedUntil(user: string): number;
    add(revocation: Revocation): void;
}
export declare const obsoleteBefore: () => number;
export declare function parseRevocation(body: string): Revocation;
export declare function revokeTokens(secret: string, user: string | number, database: string | URL | {
    fetch(request: Request): Promise<Response>;
}): Promise<void>;
