import type { Storage } from "./adapter.js";
import { type Duration } from "../errors/duration.js";
export interface KVNamespaceLike {
    get(key: string, type: "arrayBuffer"): Promise<ArrayBuffer | null>;
    put(key: string, value: ArrayBufferView): Promise<void>;
    delete(key: string): Promise<void>;
    list(options: {
        prefix: string;
        cursor?: string;
    }): Promise<{
        keys: {
            name: string;
        }[];
        list_complete: boolean;
        cursor?: string;
    }>;
}
export interface WorkersKVOptions {
    prefix?: string;
    propagationTimeout?: Duration;
    patience?: Duration;
    timeout?: Duration;
}
export declare function workersKV(namespace: KVNamespaceLike, options?: WorkersKVOptions): Storage;
