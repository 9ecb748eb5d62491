import { Cache } from "cachelet/cache";
import { CacheOptions } from "../../cache/index.js";
import { Duration } from "../../cache/index.js";
import { AsyncClient } from "cachelet";
export interface Timeouts {
    idleTimeout?: Duration;
    absoluteTimeout?: Duration;
}
export interface SessionsOptions extends Timeouts {
    warnBefore?: Duration;
    onWarning?: (warning: SessionWarning) => void;
    activityEvents?: readonly string[];
    cache?: CacheOptions;
}
export interface SignInOptions<Data> extends Timeouts {
    data?: Data;
}
export interface SessionWarning {
    readonly reason: "idle" | "absolute";
    readonly expiresAt: number;
}
export interface Session<Data = unknown> {
    readonly id: string;
    readonly user: string;
    readonly data: Data;
    readonly db: AsyncClient;
    readonly cache: Cache;
    readonly signal: AbortSignal;
    tabKey(this: void, name: string): string;
    extend(this: void): Promise<void>;
    signOut(this: void, reason?: string): Promise<void>;
}
export interface SessionState<Data = unknown> {
    readonly session: Session<Data> | null;
    readonly expiresAt: number | undefined;
    readonly warning: SessionWarning["reason"] | undefined;
    readonly checking: boolean;
    readonly endReason: string | undefined;
}
export interface Sessions<Data = unknown> {
    get(this: void): SessionState<Data>;
    subscribe(this: void, listener: (state: SessionState<Data>) => void): () => void;
    signIn(this: void, user: string, options?: SignInOptions<Data>): Promise<Session<Data>>;
    close(this: void): void;
}
