import { Cachelet } from "cachelet";
import { AsyncClient } from "cachelet";
import { type Duration } from "../errors/duration.js";
export interface UnstorageOptions {
    base?: string;
    ttl?: Duration;
}
interface CallOptions {
    ttl?: Duration;
}
export declare function unstorageDriver(db: Cachelet | AsyncClient, options?: UnstorageOptions): {
    name: string;
    options: {
        base?: string;
        ttl?: number;
    };
    flags: {
        ttl: boolean;
    };
    getInstance: () => AsyncClient<string>;
    hasItem: (key: string) => Promise<boolean>;
    getItem: (key: string) => Promise<string | null>;
    getItems: (items: {
        key: string;
    }[]) => Promise<{
        key: string;
        value: string | null;
    }[]>;
    getItemRaw: (key: string) => Promise<Uint8Array | null>;
    setItem: (key: string, value: string | Uint8Array, call?: CallOptions) => Promise<void>;
    setItems: (items: {
        key: string;
        value: string;
        options?: CallOptions;
    }[], common?: CallOptions) => Promise<void>;
    setItemRaw: (key: string, value: unknown, call?: CallOptions) => Promise<void>;
    removeItem: (key: string) => Promise<void>;
    getMeta: (key: string) => Promise<{
        ttl?: number;
    } | null>;
    getKeys: (folder?: string) => Promise<string[]>;
    clear: (folder?: string) => Promise<void>;
    dispose: () => void;
};
export {};
