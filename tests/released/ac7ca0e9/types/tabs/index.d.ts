export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { Shared, SharedOptions } from "./client.js";
export { openShared } from "./open.js";
export { openSharedLazy } from "./open-lazy.js";
