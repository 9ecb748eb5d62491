import type { InstantStorage } from "./adapter.js";
export declare function memory(objects?: Map<string, Uint8Array>): InstantStorage;
