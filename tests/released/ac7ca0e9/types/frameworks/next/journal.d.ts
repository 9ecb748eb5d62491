import { AsyncClient } from "cachelet";
import type { Reply } from "../../resp/codec.js";
import { type Command } from "./store.js";
export type Freshness = "fresh" | "stale" | "expired";
export declare const worst: (all: readonly Freshness[]) => Freshness;
export interface JournalEvent {
    id: string;
    time: number;
    tags?: readonly string[];
    staleUntil?: number;
    build?: {
        id: string;
        time: number;
    };
    isOrigin?: boolean;
}
export declare const MAX_EVENTS = 10000;
export declare class Journal {
    constructor(key: string, wasUsed: (db: AsyncClient) => Promise<boolean>);
    get position(): string | undefined;
    get isComplete(): boolean;
    tail(count?: number): Command;
    update(db: AsyncClient, tail: Reply): Promise<void>;
    append(db: AsyncClient, ...events: Omit<JournalEvent, "id" | "time">[]): Promise<void>;
    after(position: string, tag: string): Freshness | undefined;
    precedes(first: string, second: string): boolean;
    tagsAfter(position: string, limit: number): string[] | undefined;
    since(time: number, tag: string): Freshness;
    reaches(time: number): boolean;
    startOf(build: string): JournalEvent | undefined;
}
