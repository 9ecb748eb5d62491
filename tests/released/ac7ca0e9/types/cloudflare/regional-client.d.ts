import { AsyncClient } from "cachelet";
import { type ObjectClientOptions } from "./client.js";
export declare function regionalClient(namespace: unknown, name: string, request: Request, options?: Omit<ObjectClientOptions, "locationHint">): AsyncClient;
