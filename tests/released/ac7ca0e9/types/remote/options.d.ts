import type { CacheLimitOptions } from "../client/core/reply-cache.js";
import type { ConnectionOptions } from "../client/core/tcp.js";
import { AsyncClient } from "cachelet";
import type { Dial } from "../database/links.js";
export interface RemoteOptions extends ConnectionOptions, CacheLimitOptions {
    kept?: number;
    keptBytes?: number;
    dial?: Dial;
    offline?: boolean | string;
    session?: {
        readonly db: AsyncClient;
        readonly signal: AbortSignal;
    };
    token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
}
