// The Durable Object that holds the cache of an OpenNext site.
import type { Duration } from "../../errors/duration.js";
import { CacheletObject } from "../object/cachelet-object.js";
import type { ObjectContext } from "../object/context.js";
import type { RequestOf, ResultOf, SiteCalls } from "./protocol.js";
import { Site } from "./site.js";

/** A key of the object's own key-value storage, which neither eviction nor FLUSHALL reaches. */
const USED_KEY = "cachelet:next";

/**
 * The object behind `openNextCache()`. Export it from the Worker, or export a subclass that changes its fields.
 *
 * @example
 * export { default } from "./.open-next/worker.js";
 * export { NextCacheObject } from "cachelet/durable-object";
 */
export class NextCacheObject<Env = unknown> extends CacheletObject<Env> {
  /** Maximum lifetime of an entry. */
  ttl: string | number = "30d";

  #site: Site | undefined;

  constructor(ctx: ObjectContext, env: Env) {
    super(ctx, env);
    // Unlike an assignment, Reflect.set() leaves a subclass's getter alone.
    // The history of revalidations has no TTL, so this policy never evicts it.
    Reflect.set(this, "config", { maxstorage: "5gb", "maxmemory-policy": "volatile-auto" });
    // The object may share its isolate with Next.js.
    Reflect.set(this, "memoryLimit", 48 << 20);
  }

  /** RPC for `openNextCache()`. */
  async cacheletNext<M extends keyof SiteCalls>(method: M, request: RequestOf<M>): Promise<ResultOf<M>> {
    this.#site ??= new Site(this.db, this.ttl as Duration, () => this.#isFirstUse());
    return (await this.#site[method](request as never)) as ResultOf<M>;
  }

  #isFirstUse(): boolean {
    const { kv } = this.ctx.storage as unknown as {
      kv: { get(key: string): unknown; put(key: string, value: true): void };
    };
    if (kv.get(USED_KEY)) return false;
    kv.put(USED_KEY, true);
    return true;
  }
}
