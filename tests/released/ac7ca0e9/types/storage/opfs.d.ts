import type { Storage } from "./adapter.js";
import { type DeletionOptions } from "./internal/browser.js";
export type OpfsOptions = DeletionOptions;
export declare function opfs(directory: string, options?: OpfsOptions): Storage;
