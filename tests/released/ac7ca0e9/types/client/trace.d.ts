export interface TraceCall {
    readonly kind: "command" | "pipeline" | "transaction" | "cache";
    readonly command: string;
    readonly commands?: readonly string[];
    readonly database?: number;
    readonly script?: string;
    readonly prefix?: string;
}
export interface TraceError {
    readonly name: string;
    readonly code?: string;
}
export interface TraceResult {
    duration: number;
    outcome?: "hit" | "miss" | "partial" | "stale" | "conflict";
    loaded?: boolean;
    uncached?: boolean;
    error?: TraceError;
}
export type TraceHook = (call: TraceCall, run: () => Promise<TraceResult>) => unknown;
export type TraceDetails = Omit<TraceResult, "duration">;
export declare const HOOK: unique symbol;
export declare const hookOf: (client: object) => TraceHook | undefined;
export declare function classifyError(error: unknown): TraceError;
export declare function traced<T>(hook: TraceHook, call: TraceCall, start: () => Promise<T>, describe?: (value: T | undefined) => TraceDetails | undefined): Promise<T>;
