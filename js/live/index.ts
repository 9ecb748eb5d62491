// `cachelet/live`: stores that follow a key or a cached result, for any UI framework.
export { type KeyOptions, liveKey } from "./key.js";
export type { LiveState, LiveStore } from "./store.js";
export { liveWrap, type WrapOptions } from "./wrap.js";
export { type WritableKey, writableKey, type WritableKeyOptions } from "./writable.js";
