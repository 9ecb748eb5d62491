import type { Context } from "hono";
import { AsyncClient } from "cachelet";
import { Cachelet } from "cachelet";
import type { Session } from "./session.js";
export type Database = Cachelet | AsyncClient | ((c: Context) => Cachelet | AsyncClient);
export interface RequestState {
    readonly sessions: {
        session: import("cachelet/hono").Session;
        db: Database;
        settings: string;
    }[];
    waitingCaches: number;
    isVaryDeferred: boolean;
}
export declare function stateOf(c: Context): RequestState;
export declare function inBackground(c: Context, work: Promise<unknown>): void;
export declare function replaceResponse(c: Context, response: Response): void;
export declare function editableHeaders(c: Context): Headers;
export declare function addVary(c: Context, names: readonly string[]): void;
