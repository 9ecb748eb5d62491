export interface LimitStatus {
    limit: number;
    window: number;
    remaining: number;
    refillAfter: number;
}
export interface RateLimitResult {
    allowed: boolean;
    remaining: number;
    retryAfter: number;
    limits: LimitStatus[];
    failure?: "timeout" | "error";
}
export interface CostOptions {
    cost?: number;
}
export declare class RateLimiter {
    limit(id: string | number, options?: CostOptions): Promise<RateLimitResult>;
    check(id: string | number, options?: CostOptions): Promise<RateLimitResult>;
    reset(id: string | number): Promise<void>;
}
