import { Instance } from "cachelet";
export interface RequestContext {
    waitUntil(promise: Promise<unknown>): void;
}
export declare const contextOf: (given: readonly unknown[]) => RequestContext | undefined;
export declare const isWorkers: boolean;
export declare function border(): () => boolean;
export declare function isApart(instance: Instance, context?: RequestContext): boolean;
export declare const APART = "WebSockets and subscriptions require a Durable Object: Worker requests cannot message each other. Use CacheletObject from cachelet/durable-object";
export declare const APART_SHORT = "WebSockets and subscriptions require a Durable Object: Worker requests cannot message each other";
export declare function watchFor(isOver: () => boolean, ended: () => void): () => void;
export declare function share<T, A extends any[]>(open: (...args: A) => T | Promise<T>): (context?: RequestContext, ...args: A) => Promise<T>;
