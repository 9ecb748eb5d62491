import { type CacheLimitOptions } from "../client/core/reply-cache.js";
import { type ConnectionOptions } from "../client/core/tcp.js";
import { AsyncClient } from "cachelet";
import type { Dial } from "../database/links.js";
export type { ByteStream, Dial, DialOptions } from "../database/links.js";
export { ClosedError, InterruptedError, ReplyError } from "../errors/index.js";
export interface RemoteOptions extends ConnectionOptions, CacheLimitOptions {
    kept?: number;
    keptBytes?: number;
    dial?: Dial;
}
export declare function connect(url: string, options?: RemoteOptions): Promise<AsyncClient>;
