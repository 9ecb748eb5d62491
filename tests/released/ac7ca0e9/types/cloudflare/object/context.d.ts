import type { ObjectStorage } from "../../storage/durable-object.js";
export interface ObjectContext {
    readonly id: unknown;
    readonly storage: ObjectStorage & {
        getAlarm(): Promise<number | null>;
        setAlarm(at: number): Promise<void>;
    };
    blockConcurrencyWhile<T>(work: () => Promise<T>): Promise<T>;
    acceptWebSocket(socket: unknown, tags?: string[]): void;
    getWebSockets(tag?: string): unknown[];
    abort(why?: string): void;
}
export declare const committed: ({ storage }: ObjectContext) => Promise<void>;
