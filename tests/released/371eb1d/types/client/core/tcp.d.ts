import type { Dial } from "../../database/links.js";
import { type RedisUrl } from "../../resp/url.js";
import { type Args, type ConnectionEvents, type Endpoint } from "./endpoint.js";
import { type Channel } from "./resp-connection.js";
export interface ConnectionOptions {
    connectTimeout?: number;
    commandTimeout?: number;
    maxConnections?: number;
}
export declare function tcpChannel(dial: Dial, url: RedisUrl, events: Pick<ConnectionEvents, "active" | "lost">, onData: (bytes: Uint8Array) => void): Channel;
export declare const hello: ({ user, password }: RedisUrl) => Args;
export declare function serverEndpoint(dial: Dial, url: RedisUrl, options: ConnectionOptions): Endpoint;
