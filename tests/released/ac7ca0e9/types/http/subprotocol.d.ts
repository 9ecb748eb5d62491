import type { Connection, Peer, Transport } from "../database/connection.js";
export declare const AUTH_TIMEOUT_MS = 10000;
export interface Subprotocol {
    readonly name: string;
    connect(transport: Transport, peer: Peer): Connection;
}
export declare const offeredProtocols: (header: (name: string) => string | null) => string[];
export declare const plainProtocol: (offered: readonly string[]) => string | undefined;
export declare const upgraded: (webSocket: unknown, protocol: string | undefined) => Response;
export declare function requireToken(token: string, transport: Transport, open: () => Connection): Connection;
