import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
import { type ImportOptions, type ImportReport, type Source } from "./redis-files/index.js";
export type { ExportOptions, ExportProgress } from "./redis-files/export-client.js";
export { exportRdb, ImportError, importRdbSync } from "./redis-files/index.js";
export type { ImportOptions, ImportProgress, ImportReport, Source } from "./redis-files/index.js";
export type { PartialImport } from "./redis-files/log.js";
export declare function importRdb(db: Cachelet | AsyncClient | AsyncClient<Uint8Array>, source: Source, options?: ImportOptions): Promise<ImportReport>;
export declare function importParts(db: Cachelet | AsyncClient | AsyncClient<Uint8Array>, parts: readonly Source[], options?: ImportOptions): Promise<ImportReport>;
