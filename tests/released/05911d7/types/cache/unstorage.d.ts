import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
export interface UnstorageOptions {
    base?: string;
    ttl?: number;
}
interface CallOptions {
    ttl?: number;
}
export declare function unstorageDriver(db: Cachelet | Portable, options?: UnstorageOptions): {
    name: string;
    options: UnstorageOptions;
    flags: {
        ttl: boolean;
    };
    getInstance: () => Portable<string>;
    hasItem: (key: string) => Promise<boolean>;
    getItem: (key: string) => Promise<string | null>;
    getItems: (items: {
        key: string;
    }[]) => Promise<{
        key: string;
        value: string | null;
    }[]>;
    getItemRaw: (key: string) => Promise<Uint8Array | null>;
    setItem: (key: string, value: string | Uint8Array, { ttl }?: CallOptions) => Promise<void>;
    setItemRaw: (key: string, value: unknown, call?: CallOptions) => Promise<void>;
    removeItem: (key: string) => Promise<void>;
    getMeta: (key: string) => Promise<{
        ttl?: number;
    } | null>;
    getKeys: (below: string) => Promise<string[]>;
    clear: (below: string) => Promise<void>;
    dispose: () => void;
};
export {};
