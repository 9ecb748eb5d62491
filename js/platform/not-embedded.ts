// `#embedded` in package.json resolves to one of three modules: wasm/packed.js in most bundlers, lazy-embedded.js in Node, Deno,
// Bun and their own bundlers, and this one in Workers, which cannot compile an engine. The CommonJS build also uses this one.

export const engineBytes = (): Uint8Array<ArrayBuffer> | undefined => undefined;
