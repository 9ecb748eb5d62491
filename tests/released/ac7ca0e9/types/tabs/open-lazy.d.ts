import { type Shared, type SharedOptions } from "./client.js";
export declare function openSharedLazy(name: string, options: SharedOptions): Promise<Shared>;
