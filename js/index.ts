// The package without a platform: what every entry under platform/ adds its own way of finding the engine to.
export type { Int, Integer, Many, WaitOptions } from "./engine/types.js";
export type { Chain, Multi, Pipeline, AsyncMulti, AsyncPipeline, Promised, Sync } from "./client/chain.js";
export type {
  /** @deprecated Use `AsyncMulti`. */
  AsyncMulti as PortableMulti,
  /** @deprecated Use `AsyncPipeline`. */
  AsyncPipeline as PortablePipeline,
} from "./client/chain.js";
export { Cachelet } from "./client/client.js";
export type {
  EngineOptions,
  Stats,
  /** @deprecated Use `Stats`. */
  Stats as Figures,
} from "./engine/door.js";
export { ClosedError, EngineLostError, InterruptedError, ReplyError, StorageError, StorageTakenError } from "./errors/index.js";
export type { Duration } from "./errors/duration.js";
export type { Size } from "./errors/options.js";
export {
  type Connection,
  /** @deprecated As a class of one's own use. `open` makes it, and `db.instance` is what servers and links take. */
  Instance,
  type Peer,
  type Transport,
} from "./database/instance.js";
export type * from "./generated/commands.js";
export { type ByteStream, type Dial, type DialOptions, streamTo } from "./database/links.js";
export type { Cleared } from "./database/store/attached.js";
export type { RecoverOptions } from "./database/recovery.js";
export type { Recovered } from "./engine/recovered.js";
export {
  /** @deprecated `openStored(module, options)` is `open({ ...options, module })`. */
  openStored,
  /** @deprecated `openWith(module, options)` is `openSync({ ...options, module })`. */
  openWith,
  type OpenOptions,
} from "./client/open.js";
export {
  /** @deprecated `db.asyncClient()` gives a client that has one. */
  LocalExecutor,
} from "./client/local-executor.js";
export {
  type Executor,
  AsyncClient,
  /** @deprecated Use `AsyncClient`. */
  AsyncClient as Portable,
} from "./client/portable.js";
export { type RequestContext, share } from "./database/requests.js";
export type { Arg, Reply } from "./resp/codec.js";
export type { PromisedScript, Script, ScriptOptions } from "./client/script.js";
export type { TraceCall, TraceError, TraceHook, TraceResult } from "./client/trace.js";
export type { Storage, Store } from "./storage/adapter.js";
export { LaggedError, type Listener, type Message, type SubscribeOptions, Subscription } from "./client/subscription.js";
