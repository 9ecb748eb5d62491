import { Connection } from "./instance.js";
import { Instance } from "cachelet";
export interface Waiter {
    connection?: Connection | undefined;
    look?: () => void;
    lost: () => void;
}
declare class Waiters {
    constructor(instance: Instance);
    attend(waiter: Waiter): () => void;
}
export declare function waitersOf(instance: Instance): Waiters;
export {};
