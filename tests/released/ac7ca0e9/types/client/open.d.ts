import { Cachelet } from "cachelet";
import { type OpenOptions } from "./open-options.js";
export type { OpenOptions };
export declare function openWith(module: WebAssembly.Module, options?: OpenOptions): Cachelet;
export declare function openStored(module: WebAssembly.Module, options: OpenOptions): Promise<Cachelet>;
export declare function openUnchecked(module: WebAssembly.Module, { replicaOf, ...options }: OpenOptions): Promise<Cachelet>;
