import type { OpenOptions } from "../client/open.js";
import { type SharedClient } from "./client.js";
import { type Kv } from "./kv.js";
import { type Duration } from "../errors/duration.js";
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { SharedClient } from "./client.js";
export type { Kv } from "./kv.js";
export interface SharedOptions extends Pick<OpenOptions, "module" | "now" | "scriptSteps"> {
    kv: Kv;
    shards?: number;
    databases?: number;
    prefix?: readonly string[];
    migrate?: boolean;
    maxStale?: Duration;
    pollInterval?: Duration;
    commandTimeout?: Duration;
    config?: OpenOptions["config"];
    memoryLimit?: OpenOptions["memoryLimit"];
}
export declare function openShared(name: string, options: SharedOptions): Promise<SharedClient>;
