import type { Step } from "./backend.js";
export declare const SYNC_HEADER = "upstash-sync-token";
export declare const NO_SYNC_TOKEN = "1";
export declare const UNSETTLED_SYNC_TOKEN = "unsettled";
export interface CallSync {
    willRun(steps: readonly Step[]): void;
    token(): string;
}
