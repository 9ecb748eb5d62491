import type { OptionNames } from "../errors/options.js";
import type { Dial } from "../database/links.js";
import type { RecoverOptions } from "../database/recovery.js";
import type { EngineOptions } from "../engine/door.js";
import type { Storage } from "../storage/adapter.js";
import type { ConnectionOptions } from "./core/tcp.js";
export interface OpenOptions extends EngineOptions, RecoverOptions, ConnectionOptions {
    storage?: Storage;
    module?: WebAssembly.Module;
    config?: Readonly<Record<string, string | number>>;
    replicaOf?: string;
    dial?: Dial;
}
export declare const OPEN_OPTIONS: OptionNames<OpenOptions>;
