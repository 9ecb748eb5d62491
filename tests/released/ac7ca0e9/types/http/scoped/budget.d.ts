import type { Claims } from "./token.js";
export declare const nameCost: (name: string) => number;
export declare const readsCost: (ids: readonly string[]) => number;
export declare const inputCost: (args: readonly Uint8Array[]) => number;
export declare const connectionCost: ({ user, read, subscribe }: Claims) => number;
export declare class Budget {
    readonly refusal: string;
    constructor(maxBytes: number);
    get isExceeded(): boolean;
    fits(bytes: number): boolean;
    addLasting(bytes: number): void;
    addWaiting(bytes: number): void;
    retainMessage(push: Uint8Array): void;
    releaseMessage(push: Uint8Array): void;
}
