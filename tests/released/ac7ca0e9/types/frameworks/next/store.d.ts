import { type Duration } from "../../errors/duration.js";
import { type OptionNames } from "../../errors/options.js";
import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import type { Arg, Reply } from "../../resp/codec.js";
export type Database = Cachelet | AsyncClient | (() => Cachelet | AsyncClient | Promise<Cachelet | AsyncClient>);
export interface NextCacheOptions {
    prefix?: string;
    ttl?: Duration;
    timeout?: Duration;
    onError?: (error: unknown) => void;
}
export declare const NEXT_OPTIONS: OptionNames<NextCacheOptions>;
export type Command = [name: string, ...args: Arg[]];
export declare const text: (reply: Reply | undefined) => string;
export declare function send(db: AsyncClient, commands: readonly Command[]): Promise<Reply[]>;
export declare function read(db: AsyncClient, commands: readonly Command[]): Promise<Reply[]>;
export type Report = (error: unknown) => void;
export declare function reporter(onError: NextCacheOptions["onError"]): Report;
export declare class Store {
    readonly prefix: string;
    readonly ttl: number;
    readonly report: Report;
    constructor(database: Database, options: NextCacheOptions);
    attempt<T>(request: (db: AsyncClient) => Promise<T>): Promise<T | undefined>;
    force<T>(request: (db: AsyncClient) => Promise<T>): Promise<T>;
}
