export * from "./durable-object-client.js";
export { CacheletObject } from "./object/cachelet-object.js";
export { NextCacheObject } from "./open-next/object.js";
export type { ObjectContext } from "./object/context.js";
export type { RpcReply } from "./object/replies.js";
