// Browsers: the engine is fetched from beside this module and compiled while it arrives.
import { openStored, openWith } from "../client/open.js";
import type { Cachelet, OpenOptions } from "../index.js";
import { flushedWhenHidden } from "./hidden.js";

export * from "../index.js";

let compiling: Promise<WebAssembly.Module> | undefined;
let compiled: WebAssembly.Module | undefined;

/**
 * The compiled engine, for `module` of {@link open} and for other threads; the same at every call. It is fetched from beside this module,
 * or from `source`.
 */
export function loadEngine(source: string | URL = new URL("../wasm/cachelet.wasm", import.meta.url)): Promise<WebAssembly.Module> {
  compiling ??= load(source).then(
    (module) => (compiled = module),
    (error: unknown) => {
      compiling = undefined;
      throw error;
    },
  );
  return compiling;
}

/** Every module of WebAssembly begins with it. */
const MAGIC = "\0asm";

async function load(source: string | URL): Promise<WebAssembly.Module> {
  const response = await fetch(source);
  // compileStreaming insists on the media type, which simple file servers do not always send.
  if (response.ok && response.headers.get("content-type")?.startsWith("application/wasm")) return WebAssembly.compileStreaming(response);
  const bytes = await response.arrayBuffer();
  if (response.ok && String.fromCharCode(...new Uint8Array(bytes, 0, Math.min(4, bytes.byteLength))) === MAGIC) return WebAssembly.compile(bytes);
  throw new Error(
    `cannot load the WebAssembly file from ${source} (${response.ok ? "not WebAssembly" : `status ${response.status}`}). Your bundler may not have copied it. ` +
      'Import from "cachelet/inline" instead, or in Vite set optimizeDeps: { exclude: ["cachelet"] }',
  );
}

/** @deprecated {@link loadEngine} is the same on every platform; this is missing in Workers. */
export const engineModule = loadEngine;

const kept = (db: Cachelet, options: OpenOptions) => (options.storage && typeof document !== "undefined" ? flushedWhenHidden(db) : db);

/** Opens a database, without waiting: once the engine is there, which {@link loadEngine} and {@link open} wait for. */
export function openSync(options: OpenOptions = {}): Cachelet {
  const module = options.module ?? compiled;
  if (!module) throw new Error("the engine is not loaded. Call await loadEngine() first, or use open()");
  return kept(openWith(module, options), options);
}

/** Opens a database. One that is kept somewhere is flushed when its page is hidden or left: it may not come back. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return kept(await openStored(options.module ?? (await loadEngine()), options), options);
}
