import type { CacheLimitOptions } from "../client/core/reply-cache.js";
import type { ConnectionOptions } from "../client/core/tcp.js";
import type { Dial } from "../database/links.js";
export interface RemoteOptions extends ConnectionOptions, CacheLimitOptions {
    kept?: number;
    keptBytes?: number;
    dial?: Dial;
    offline?: boolean | string;
    token?: string | (() => string | null | undefined | Promise<string | null | undefined>);
}
