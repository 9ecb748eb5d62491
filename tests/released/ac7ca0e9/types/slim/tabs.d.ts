export * from "../client/errors.js";
export type { Duration } from "../errors/duration.js";
export type { Shared, SharedOptions } from "./tabs-client.js";
export { openShared } from "./tabs-open.js";
export { openSharedLazy } from "./tabs-open-lazy.js";
