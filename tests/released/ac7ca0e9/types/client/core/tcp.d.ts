import type { Dial } from "../../database/links.js";
import { type Login, type RedisUrl } from "../../resp/url.js";
import { type Args, type ConnectionEvents, type Endpoint } from "./endpoint.js";
import { type Channel } from "./resp-connection.js";
import type { Duration } from "../../errors/duration.js";
export interface ConnectionOptions {
    connectTimeout?: Duration;
    commandTimeout?: Duration;
    maxConnections?: number;
}
export declare function tcpChannel(dial: Dial, url: RedisUrl, events: Pick<ConnectionEvents, "active" | "lost">, onData: (bytes: Uint8Array) => Promise<void> | void): Channel;
export declare const hello: ({ user, password }: Login) => Args;
export declare function serverSettings(login: Login, options: ConnectionOptions): Omit<Endpoint, "open">;
export declare function serverEndpoint(dial: Dial, url: RedisUrl, options: ConnectionOptions): Endpoint;
