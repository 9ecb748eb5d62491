import { Cachelet } from "cachelet";
import { OpenOptions } from "../index.js";
export * from "../index.js";
export declare function loadEngine(source?: string | URL): Promise<WebAssembly.Module>;
export declare const engineModule: typeof loadEngine;
export declare function openSync(options?: OpenOptions): Cachelet;
export declare function open(options?: OpenOptions): Promise<Cachelet>;
