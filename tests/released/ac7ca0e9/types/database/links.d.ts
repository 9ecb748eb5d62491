import type { Connection, Transport } from "./connection.js";
export interface ByteStream {
    readonly readable: ReadableStream<Uint8Array>;
    readonly writable: WritableStream<Uint8Array>;
    readonly addresses?: readonly [string, string];
}
export interface DialOptions {
    readonly tls?: boolean;
    readonly signal?: AbortSignal;
}
export type Dial = (host: string, port: number, options?: DialOptions) => ByteStream | Promise<ByteStream>;
export type Join = (host: string, port: number, connection: Connection, connected: (other: string, own: string) => void) => Transport;
export declare function setDial(dial: Dial): void;
export declare const platformDial: Dial;
export declare function link(dial: Dial | undefined, host: string, port: number, connection: Connection, connected?: (other: string, own: string) => void): Transport;
export declare function streamTo(instance: {
    connect(transport: Transport): Connection;
}): ByteStream;
