import { AsyncClient } from "cachelet";
import { type Entry, type Layout, type Location, type Metadata } from "./layout.js";
export interface MigrationTools {
    module: WebAssembly.Module;
    now?: (() => number) | undefined;
    connect(layout: Layout): Promise<AsyncClient & {
        compact(): Promise<void>;
    }>;
}
export declare function removeDeadOwner(location: Location): Promise<void>;
export declare function migrate(location: Location, newMetadata: () => Metadata, tools: MigrationTools): Promise<void>;
export declare function deleteOldStore(location: Location, marker: Entry): Promise<void>;
