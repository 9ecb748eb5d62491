import type { OpenOptions } from "../client/open.js";
import { type SharedClient } from "./client.js";
import { type Kv } from "./kv.js";
export type { SharedClient } from "./client.js";
export type { Kv } from "./kv.js";
export interface SharedOptions extends Pick<OpenOptions, "module" | "now" | "scriptSteps"> {
    kv: Kv;
    shards?: number;
    databases?: number;
    prefix?: readonly string[];
    migrate?: boolean;
    maxStale?: number;
    pollInterval?: number;
    commandTimeout?: number;
    config?: OpenOptions["config"];
    memoryLimit?: OpenOptions["memoryLimit"];
}
export declare function openShared(name: string, options: SharedOptions): Promise<SharedClient>;
