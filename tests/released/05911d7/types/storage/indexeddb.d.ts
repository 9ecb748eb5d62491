import type { Storage } from "./adapter.js";
export interface IndexedDBOptions {
    durability?: "strict" | "relaxed";
}
export declare function indexedDB(name: string, { durability }?: IndexedDBOptions): Storage;
