import type { Storage } from "./adapter.js";
export declare function opfs(directory: string): Storage;
