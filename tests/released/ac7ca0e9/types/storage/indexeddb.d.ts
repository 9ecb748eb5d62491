import type { Storage } from "./adapter.js";
import { type DeletionOptions } from "./internal/browser.js";
export interface IndexedDBOptions extends DeletionOptions {
    durability?: "strict" | "relaxed";
}
export declare function indexedDB(name: string, options?: IndexedDBOptions): Storage;
