// The entry point cachelet/durable-object. Wrangler uploads the engine for any import from it, unlike for durable-object-client.ts.
export * from "./durable-object-client.js";
export type { BackupBucket, BackupOptions } from "./backup/options.js";
export { CacheletObject } from "./object/cachelet-object.js";
export { NextCacheObject } from "./open-next/object.js";
export type { ObjectContext } from "./object/context.js";
export type { RpcReply } from "./object/replies.js";
