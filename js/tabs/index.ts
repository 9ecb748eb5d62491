// Tabs that share one keyspace: `cachelet/tabs`, for browsers.
// Each function has its own module, so that a bundle with only openSharedLazy() has no static import of the deferred code.
export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { Shared, SharedOptions } from "./client.js";
export { openShared } from "./open.js";
export { openSharedLazy } from "./open-lazy.js";
