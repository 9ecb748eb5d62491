import { Instance } from "cachelet";
import { type Arg } from "../../resp/codec.js";
export interface Listener {
    changed(key: string): void;
    published(push: Uint8Array): void;
    interrupted(): void;
}
export declare const isError: (reply: Uint8Array) => boolean;
export declare const isPushable: (reply: Uint8Array) => boolean;
interface Update {
    readonly push: Uint8Array;
    readonly reads: readonly string[];
}
export declare class ScopedEngine {
    constructor(instance: Instance);
    run(scope: Uint8Array, args: readonly Arg[]): Uint8Array;
    read(scope: Uint8Array, key: string, [command, ...args]: readonly string[]): Uint8Array;
    timeToExpiry(scope: Uint8Array, key: string): number;
    update(scope: Uint8Array, key: string, reads: readonly string[]): Update;
    includes(scope: Uint8Array, name: string, isChannel: boolean): boolean;
    follow(key: string, listener: Listener): void;
    unfollow(key: string, listener: Listener): void;
    subscribe(channel: string, listener: Listener): void;
    unsubscribe(channel: string, listener: Listener): void;
}
export {};
