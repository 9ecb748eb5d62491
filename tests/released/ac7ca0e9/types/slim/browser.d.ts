import { Cachelet } from "cachelet/slim";
import { OpenOptions } from "../slim.js";
import { loadEngine } from "./browser-engine.js";
export * from "../slim.js";
export { loadEngine };
export declare const engineModule: typeof loadEngine;
export declare function openSync(options?: OpenOptions): Cachelet;
export declare function open(options?: OpenOptions): Promise<Cachelet>;
