import { Cachelet } from "cachelet";
import { OpenOptions } from "../index.js";
import { loadEngine } from "./browser-engine.js";
export * from "../index.js";
export { loadEngine };
export declare const engineModule: typeof loadEngine;
export declare function openSync(options?: OpenOptions): Cachelet;
export declare function open(options?: OpenOptions): Promise<Cachelet>;
