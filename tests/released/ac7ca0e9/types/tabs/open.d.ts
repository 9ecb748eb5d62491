import { type Shared, type SharedOptions } from "./client.js";
export declare function openShared(name: string, options: SharedOptions): Promise<Shared>;
