import { AsyncClient } from "cachelet";
import { type ClusterOptions } from "./index.js";
export * from "../client/errors.js";
export type { ClusterOptions } from "./index.js";
export declare function openCluster(options: ClusterOptions): Promise<AsyncClient>;
