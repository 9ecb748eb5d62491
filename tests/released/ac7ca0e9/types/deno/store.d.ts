import { type Kv } from "./kv.js";
import { type Layout } from "./layout.js";
import type { MigrationTools } from "./migrate.js";
export type { Layout } from "./layout.js";
export interface LocateOptions {
    prefix?: readonly string[] | undefined;
    shards?: number | undefined;
    databases?: number | undefined;
    migrate?: boolean | undefined;
}
export declare function locate(kv: Kv, name: string, options: LocateOptions, tools: MigrationTools): Promise<Layout>;
