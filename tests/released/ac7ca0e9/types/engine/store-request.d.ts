import type { Operation } from "../storage/adapter.js";
import type { Slab } from "./slab.js";
export type StoreRequest = {
    kind: "write";
    operations: Operation[];
    durable: boolean;
} | {
    kind: "read";
    names: string[];
} | {
    kind: "clear";
};
export declare class RequestSink {
    constructor(slab: Slab | undefined);
    addOperation(kind: number, name: Uint8Array, bytes: Uint8Array): void;
    toRequest(durable: boolean): StoreRequest;
}
