import { Cachelet } from "cachelet";
export declare class UnsafeAddressError extends Error {
    readonly name = "UnsafeAddressError";
}
export declare function isLoopback(host: string): boolean;
export declare function isOpen(db: Cachelet): boolean;
export declare function isSecret(presented: string, expected: string): boolean;
export declare function isForeign(header: (name: string) => string | null, host: string): boolean;
