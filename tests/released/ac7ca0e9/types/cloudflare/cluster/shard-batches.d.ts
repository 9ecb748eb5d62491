import { type Part } from "../../http/reply-streams.js";
import type { CallQueue } from "../object/call-queue.js";
import type { Run } from "./peers.js";
import type { Shard } from "./shard.js";
import type { EngineSlots } from "./slots.js";
import type { SlotTable } from "./table.js";
type Commands = Run["commands"];
export interface BatchHost {
    readonly queue: CallQueue;
    run(commands: Commands, resp2: boolean, stopsAt?: (reply: Uint8Array) => boolean): Promise<Part>;
}
export declare const startsWith: (reply: Uint8Array, prefix: Uint8Array) => boolean;
export declare class ShardBatches {
    constructor(host: BatchHost, shard: Shard, slots: EngineSlots);
    run(commands: Commands, resp2: boolean): Promise<{
        part: Part;
        table: SlotTable;
    }>;
}
export {};
