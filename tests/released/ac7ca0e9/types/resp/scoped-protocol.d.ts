export declare const SCOPED_PROTOCOL = "cachelet.scoped.1";
export declare const SLOT_PROTOCOL = "cachelet.slot.";
export declare const TOKEN_PREFIX = "cachelet1.";
export declare const HEARTBEAT = "cachelet.heartbeat\r\n";
export declare const HEARTBEAT_REPLY = ">1\r\n+heartbeat\r\n";
export declare const MAX_REQUEST_BYTES: number;
export type TokenProblem = "expired" | "revoked" | "invalid";
export declare const isScopedToken: (token: unknown) => token is string;
export declare const rawClaimsOf: (token: string) => string;
