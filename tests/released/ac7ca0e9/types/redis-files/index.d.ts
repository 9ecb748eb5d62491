import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
import { type ExportOptions } from "./export-client.js";
export { ImportError } from "./log.js";
export type Source = Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
export interface ImportOptions {
    replace?: boolean;
    skipUnsupported?: boolean;
    onProgress?: (progress: ImportProgress) => void;
    module?: WebAssembly.Module;
}
export interface ImportProgress {
    bytes: number;
    keys: number;
}
export interface ImportReport {
    version: number;
    keys: number;
    expired: number;
    empty: number;
    skipped?: Record<string, number>;
    skippedCommands?: Record<string, number>;
    functions: number;
    modules: string[];
    commands: number;
    cut?: {
        at: number;
        bytes: number;
    };
}
export declare function importRdb(db: Cachelet, source: Source, options?: ImportOptions): Promise<ImportReport>;
export declare function importParts(db: Cachelet, parts: readonly Source[], options?: ImportOptions): Promise<ImportReport>;
export declare function importRdbSync(db: Cachelet, source: Uint8Array | Iterable<Uint8Array>, options?: ImportOptions): ImportReport;
export declare function exportRdb(db: Cachelet, options?: ExportOptions): Generator<Uint8Array, void, undefined>;
export declare function exportRdb(db: AsyncClient | AsyncClient<Uint8Array>, options?: ExportOptions): AsyncGenerator<Uint8Array, void, undefined>;
