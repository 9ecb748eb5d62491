import { type Shared, type SharedOptions } from "./tabs-client.js";
export declare function openSharedLazy(name: string, options: SharedOptions): Promise<Shared>;
