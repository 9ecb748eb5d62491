export { type KeyOptions, liveKey } from "./live/key.js";
export type { LiveState, LiveStore } from "./live/store.js";
export { liveWrap, type WrapOptions } from "./live/wrap.js";
export { type WritableKey, writableKey, type WritableKeyOptions } from "./live/writable.js";
