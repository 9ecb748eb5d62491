import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
export { ImportError } from "./log.js";
export type Source = Uint8Array | Iterable<Uint8Array> | AsyncIterable<Uint8Array>;
export interface ImportOptions {
    replace?: boolean;
    skipUnsupported?: boolean;
}
export interface ImportReport {
    version: number;
    keys: number;
    expired: number;
    empty: number;
    skipped?: Record<string, number>;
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
export declare function exportRdb(db: Cachelet): Generator<Uint8Array, void, undefined>;
export declare function exportRdb(db: AsyncClient | AsyncClient<Uint8Array>): AsyncGenerator<Uint8Array, void, undefined>;
