import { CacheletObject } from "../object/cachelet-object.js";
import type { ObjectContext } from "../object/context.js";
import type { RequestOf, ResultOf, SiteCalls } from "./protocol.js";
export declare class NextCacheObject<Env = unknown> extends CacheletObject<Env> {
    ttl: string | number;
    constructor(ctx: ObjectContext, env: Env);
    cacheletNext<M extends keyof SiteCalls>(method: M, request: RequestOf<M>): Promise<ResultOf<M>>;
}
