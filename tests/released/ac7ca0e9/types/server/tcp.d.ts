import { Cachelet } from "cachelet";
import type { Listener, TlsOptions } from "./site.js";
export type { Listener, TlsOptions } from "./site.js";
export interface ListenOptions {
    host?: string;
    port?: number;
    backlog?: number;
    isBus?: boolean;
    tls?: TlsOptions;
    path?: string;
    mode?: number;
    onLost?: (error: unknown) => void;
}
export declare function listen(db: Cachelet, options?: ListenOptions): Promise<Listener>;
export declare function throwLater(error: unknown): void;
