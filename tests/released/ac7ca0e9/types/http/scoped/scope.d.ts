export type ScopeEntry = string | {
    exact: string;
} | {
    prefix: string;
};
export type Grant = readonly [name: string, isPrefix: 0 | 1];
export declare const NO_SLOT = -1;
export declare function grantsOf(option: string, entries: readonly ScopeEntry[], user: string | undefined): Grant[];
export declare function slotOf(grants: readonly Grant[]): number;
export declare function encodeScope(keys: readonly Grant[], channels: readonly Grant[]): Uint8Array;
