import { type Shared, type SharedOptions } from "./tabs-client.js";
export declare function openShared(name: string, options: SharedOptions): Promise<Shared>;
