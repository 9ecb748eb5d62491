import { Portable } from "cachelet";
import { type FromThread, type ToThread } from "./thread.js";
export interface ClusterOptions {
    workers: number;
    storage?: string;
    config?: Readonly<Record<string, string | number>>;
    module?: WebAssembly.Module;
}
export type Spawn = (hear: (message: FromThread) => void, lost: (error: unknown) => void) => {
    say(message: ToThread): void;
    end(): unknown;
};
export declare function openOn({ workers: parts, storage, config }: ClusterOptions, module: () => Promise<WebAssembly.Module>, spawn: Spawn): Promise<Portable>;
export declare const partOf: (part: number, parts: number) => string;
export declare function checkParts(names: readonly string[], parts: number, storage: string): void;
