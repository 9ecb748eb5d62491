export type { Int, Integer, Many, WaitOptions } from "./engine/types.js";
export type { Chain, Multi, Pipeline, PortableMulti, PortablePipeline, Promised, Sync } from "./client/chain.js";
export { Cachelet } from "./client/client.js";
export type { EngineOptions, Figures } from "./engine/door.js";
export { ClosedError, EngineLostError, ReplyError, StorageError, StorageTakenError } from "./errors/index.js";
export { type Connection, 
Instance, type Peer, type Transport, } from "./database/instance.js";
export type * from "./generated/commands.js";
export { type ByteStream, type Dial, streamTo } from "./database/links.js";
export type { RecoverOptions } from "./database/persistence.js";
export type { Recovered } from "./engine/recovered.js";
export { 
openStored, 
openWith, type OpenOptions, } from "./client/open.js";
export { type Executor, 
LocalExecutor, Portable, } from "./client/portable.js";
export { type RequestContext, share } from "./database/requests.js";
export type { Arg, Reply } from "./engine/resp.js";
export type { PromisedScript, Script, ScriptOptions } from "./client/script.js";
export type { Storage, Store } from "./storage/adapter.js";
export { LaggedError, type Listener, type Message, type SubscribeOptions, Subscription } from "./client/subscription.js";
