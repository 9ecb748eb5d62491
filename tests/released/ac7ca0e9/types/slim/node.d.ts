import "../platform/globals.js";
import { Cachelet } from "cachelet/slim";
import { OpenOptions } from "../slim.js";
export * from "../slim.js";
export declare function loadEngine(): Promise<WebAssembly.Module>;
export declare function engineModule(): WebAssembly.Module;
export declare function openSync(options?: OpenOptions): Cachelet;
export declare function open(options?: OpenOptions): Promise<Cachelet>;
