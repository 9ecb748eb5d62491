import { Cachelet } from "cachelet";
import { type MockOptions } from "./ioredis-mock.js";
export interface Options extends MockOptions {
    Connector?: unknown;
    host?: string;
    port?: number | string;
    path?: string;
    username?: string;
    password?: string;
    tls?: unknown;
    sentinels?: unknown;
    enableTLSForSentinelMode?: boolean;
    name?: string;
}
export type Connector = new (options: unknown) => never;
export declare const isInProcess: (connector: unknown) => boolean;
export declare function connector(databaseFor: (options: Options) => Cachelet): Connector;
export declare function redirectArguments(given: unknown[]): unknown[];
