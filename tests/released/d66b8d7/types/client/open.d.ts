import { type OptionNames } from "../errors/options.js";
import type { Dial } from "../database/links.js";
import { type RecoverOptions } from "../database/recovery.js";
import type { EngineOptions } from "../engine/door.js";
import type { Storage } from "../storage/adapter.js";
import type { ConnectionOptions } from "./core/tcp.js";
import { Cachelet } from "cachelet";
export interface OpenOptions extends EngineOptions, RecoverOptions, ConnectionOptions {
    storage?: Storage;
    module?: WebAssembly.Module;
    config?: Readonly<Record<string, string | number>>;
    replicaOf?: string;
    dial?: Dial;
}
export declare const OPEN_OPTIONS: OptionNames<OpenOptions>;
export declare function openWith(module: WebAssembly.Module, options?: OpenOptions): Cachelet;
export declare function openStored(module: WebAssembly.Module, options: OpenOptions): Promise<Cachelet>;
export declare function openUnchecked(module: WebAssembly.Module, { replicaOf, ...options }: OpenOptions): Promise<Cachelet>;
