// The data of the `largest-keys` benchmark. This file runs in Node and in workerd.
import { valueOf as sessionOf } from "../sessions/data.mjs";

export { keyOf } from "../sessions/data.mjs";

export const SHARDS = 4;
export const TOKEN = "the-token-of-the-largest-keys-benchmark";

/** One key in a thousand has 30 KB, and the others have 200 bytes. */
export const valueOf = (index) => (index % 1000 === 0 ? sessionOf(index).repeat(100) : sessionOf(index).slice(0, 200));
