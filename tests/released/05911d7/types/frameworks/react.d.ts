import { Cachelet } from "cachelet";
import { Portable } from "cachelet";
export interface KeyOptions<D, T> {
    read?: (db: D, key: string) => T | Promise<T>;
    initial?: Awaited<T>;
}
export declare function useKey<D extends Cachelet | Portable, T = string | null>(db: D | null | undefined, key: string, options?: KeyOptions<D, T>): Awaited<T> | undefined;
