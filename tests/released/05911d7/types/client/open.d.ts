import type { Dial } from "../database/links.js";
import { type RecoverOptions } from "../database/persistence.js";
import type { EngineOptions } from "../engine/door.js";
import type { Storage } from "../storage/adapter.js";
import { Cachelet } from "cachelet";
export interface OpenOptions extends EngineOptions, RecoverOptions {
    storage?: Storage;
    module?: WebAssembly.Module;
    config?: Readonly<Record<string, string | number>>;
    replicaOf?: string;
    dial?: Dial;
}
export declare function openWith(module: WebAssembly.Module, options?: OpenOptions): Cachelet;
export declare function openStored(module: WebAssembly.Module, { replicaOf, ...options }: OpenOptions): Promise<Cachelet>;
