import type { InstantStorage } from "./adapter.js";
export declare function files(directory: string | URL): InstantStorage;
