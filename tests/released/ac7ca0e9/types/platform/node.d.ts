import "./globals.js";
import { Cachelet } from "cachelet";
import { OpenOptions } from "../index.js";
export * from "../index.js";
export declare function loadEngine(): Promise<WebAssembly.Module>;
export declare function engineModule(): WebAssembly.Module;
export declare function openSync(options?: OpenOptions): Cachelet;
export declare function open(options?: OpenOptions): Promise<Cachelet>;
