export interface StoredEntry {
    readonly id: string;
    readonly keys: readonly string[];
    size: number;
}
export interface Limits {
    readonly maxEntries?: number;
    readonly maxBytes: number;
}
export declare class ReplyStore<E extends StoredEntry> {
    get isEmpty(): boolean;
    get(id: string): E | undefined;
    add(entry: E, limits: Limits): void;
    grow(entry: E, size: number, { maxEntries, maxBytes }: Limits): void;
    delete(entry: E): void;
    invalidate(key: string): void;
    clear(): void;
}
