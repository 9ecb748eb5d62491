// The embedded engine for `deno bundle` and `bun build`. They resolve the same export conditions as the runtimes do, so
// package.json cannot give them a module of their own. Both bundle the target of a require() call. Unlike a static import, it
// costs unbundled programs nothing, and unlike import(), it works in openSync().

declare const require: (path: string) => typeof import("../wasm/packed.js");

/** Returns the embedded engine, or undefined if no bundler included it. */
export function engineBytes(): Uint8Array<ArrayBuffer> | undefined {
  try {
    // Bundlers drop the engine only if the condition is written next to the call.
    return (globalThis as { CACHELET_INLINE?: boolean }).CACHELET_INLINE === false
      ? undefined
      : require("../wasm/packed.js").engineBytes();
  } catch {
    // Node and Deno have no require() in ES modules.
    return undefined;
  }
}
