import { type Size } from "../errors/options.js";
import { AsyncClient } from "cachelet";
import { type FromThread, type ToThread } from "./thread.js";
export interface ClusterOptions {
    workers: number;
    storage?: string;
    config?: Readonly<Record<string, string | number>>;
    memoryLimit?: Size;
    module?: WebAssembly.Module;
}
export type Spawn = (hear: (message: FromThread) => void, lost: (error: unknown) => void) => {
    say(message: ToThread): void;
    end(): unknown;
};
export declare function openOn(options: ClusterOptions, module: () => Promise<WebAssembly.Module>, spawn: Spawn): Promise<AsyncClient>;
export declare const partOf: (part: number, parts: number) => string;
export declare function checkParts(names: readonly string[], parts: number, storage: string): void;
