import { type Duration } from "../errors/duration.js";
export interface Limit {
    limit: number;
    window: Duration;
    algorithm?: "sliding-window" | "fixed-window" | "token-bucket";
}
interface SeveralLimits extends Pick<Limit, "algorithm"> {
    limits: readonly Limit[];
}
interface CommonOptions {
    prefix?: string;
    timeout?: Duration;
    fallback?: "allow" | "refuse";
    onError?: (error: unknown, id: string) => void;
}
export type RateLimiterOptions = (Limit | SeveralLimits) & CommonOptions;
type AllOptions = Partial<Limit & SeveralLimits> & CommonOptions;
export type Rule = readonly [algorithm: string, limit: number, windowMs: number];
export interface Settings {
    readonly rules: readonly Rule[];
    readonly prefix: string;
    readonly timeoutMs: number;
    readonly fallback: "allow" | "refuse";
    readonly onError: CommonOptions["onError"];
}
export declare function checkAmount(name: string, amount: unknown): number;
export declare function settingsOf(caller: string, options?: AllOptions): Settings;
export {};
