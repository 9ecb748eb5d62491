import { AsyncClient } from "cachelet";
import { type Kv } from "./kv.js";
import { type ShardOptions } from "./shard.js";
import type { Layout } from "./store.js";
export declare class SharedClient extends AsyncClient {
    compact(): Promise<void>;
}
export declare function connect(kv: Kv, name: string, layout: Layout, options: ShardOptions): Promise<SharedClient>;
