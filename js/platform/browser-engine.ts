// Loads the engine in browsers: from the wasm file, or from a JavaScript module that embeds it if the bundler left the file out.
import { whenImported } from "../timing/stalls.js";
import { fetchEmbedded } from "./fetch-embedded.js";
import { importedUrl } from "./imported-url.js";
import { explainPolicy } from "./policy.js";

type Global = { CACHELET_INLINE?: boolean };
type Meta = ImportMeta & { env?: { PROD?: boolean }; webpack?: number };
type Importer = () => Promise<typeof import("../wasm/packed.js")> | undefined;

/** The first bytes of every WebAssembly module. */
const MAGIC = "\0asm";

/** Matches source code in which no bundler has rewritten the path of an engine. */
const ORIGINAL_PATH = /["'`]\.\.\/wasm\//;

/** A download has stalled after this many ticks without data. Unlike a clock, ticks omit the time that a page is frozen. */
const STALL_TICKS = 4;
const RETRY_STALL_TICKS = 24;
const TICK_MS = 2_500;

let compiling: Promise<WebAssembly.Module> | undefined;
let hasFailed = false;

/** The engine, once it has loaded. */
export let compiled: WebAssembly.Module | undefined;

/**
 * Resolves to the compiled engine, for the `module` option and for other threads. Every call returns the same one. It is
 * fetched from `source`, or by default from the package's wasm file.
 */
export function loadEngine(source?: string | URL): Promise<WebAssembly.Module> {
  return once(() => (source === undefined ? loadDefault(importUnlessRollup) : loadFile(source)));
}

/** {@link loadEngine} for functions that open a database asynchronously. */
export function loadEngineToOpen(): Promise<WebAssembly.Module> {
  return once(() => loadDefault(importEmbedded));
}

/**
 * Whether {@link loadEngineToOpen} would download the engine, because the HTTP cache lacks it. False if that is unknown: a
 * page can ask only about its own origin, and only before the download has begun. Chromium logs a miss in the console.
 */
export async function engineNeedsDownload(): Promise<boolean> {
  let url: URL;
  try {
    const isEmbedded = (globalThis as Global).CACHELET_INLINE !== false && prefersEmbedded(importEmbedded);
    url = (isEmbedded && importedUrl(importEmbedded, import.meta.url)) || fileUrl();
  } catch {
    return false;
  }
  if (compiling || isInlined(importEmbedded) || url.origin !== globalThis.origin) return false;
  const cached = await fetch(url, { cache: "only-if-cached", mode: "same-origin" }).catch(() => undefined);
  cached?.body?.cancel().catch(() => {});
  return !cached?.ok;
}

/**
 * Vite's builds and webpack always emit the wasm file. They replace these properties with constants and drop the import, so
 * the embedded engine is not even deployed. That works only if the condition is written next to the import.
 */
function importEmbedded(): ReturnType<Importer> {
  return (import.meta as Meta).webpack ||
    (import.meta as Meta).env?.PROD ||
    (globalThis as Global).CACHELET_INLINE === false
    ? undefined
    : import("../wasm/packed.js");
}

/**
 * Rollup refuses to write a single file if it finds a dynamic import. `open()` has another one anyway, but `loadEngine()` with
 * `openSync()` does not. Other bundlers evaluate this concatenation, and Rollup does not.
 */
function importUnlessRollup(): ReturnType<Importer> {
  return (import.meta as Meta).webpack ||
    (import.meta as Meta).env?.PROD ||
    (globalThis as Global).CACHELET_INLINE === false
    ? undefined
    : import("../wasm/packed.js" + "");
}

/**
 * Replaces an import that a service worker has refused, or whose earlier failure the browser remembers. Vite's builds and webpack
 * drop this code too.
 */
function fetchInsteadOfImport(importer: Importer): ReturnType<typeof fetchEmbedded> | undefined {
  return (import.meta as Meta).webpack || (import.meta as Meta).env?.PROD || !(hasFailed || "skipWaiting" in globalThis)
    ? undefined
    : fetchEmbedded(String(importer), import.meta.url).catch(() => undefined);
}

/** Shares one load between callers. After a failure, the next call tries again. */
function once(load: () => Promise<WebAssembly.Module>): Promise<WebAssembly.Module> {
  return (compiling ??= load().then(
    (module) => (compiled = module),
    (error: unknown) => {
      compiling = undefined;
      hasFailed = true;
      throw explainPolicy(error);
    },
  ));
}

/** Throws in a bundle that is a classic script, which has no import.meta.url. */
function fileUrl(): URL {
  return new URL("../wasm/cachelet.wasm", import.meta.url);
}

/** Bundlers that do not split code rewrite the import like this. The page then has the engine already. */
const isInlined = (importer: Importer): boolean => String(importer).includes("Promise.resolve(");

/** Guesses from the bundler's rewrites which engine to try first. A wrong guess costs a request, but still loads the engine. */
function prefersEmbedded(importer: Importer): boolean {
  if (isInlined(importer)) return true;
  // A bundler that rewrote the import but not the URL did not emit the file, and requesting it would log a 404.
  return !ORIGINAL_PATH.test(String(importer)) && ORIGINAL_PATH.test(String(fileUrl));
}

async function loadDefault(importer: Importer): Promise<WebAssembly.Module> {
  // If both forms are missing, the file's error is the one that says what to do.
  // Null means that Rollup has inlined the module after a top-level await that is waiting for it.
  const tryImport = () => {
    const importing = importer()?.then(
      (module): typeof module | null => module ?? null,
      () => fetchInsteadOfImport(importer),
    );
    return importing && whenImported("the embedded engine", importing);
  };
  // An import shows no progress, so a timeout may only mean a slow network. The second call waits for the same download.
  let embedded = prefersEmbedded(importer) ? await tryImport()?.catch(() => undefined) : undefined;
  if (!embedded) {
    try {
      return await loadFile(fileUrl());
    } catch (error) {
      // A policy that forbids compiling the file also forbids the embedded engine.
      if (explainPolicy(error) === error) embedded = await tryImport();
      if (embedded === null)
        throw new Error("top-level await runs before Rollup's inlined imports. Use an async function, or output.dir", {
          cause: error,
        });
      if (!embedded) throw error;
    }
  }
  return WebAssembly.compile(embedded.engineBytes());
}

/**
 * Repeats a stalled download once. That bypasses the HTTP cache, in which Chromium makes a request wait for another
 * tab's download of the same file.
 */
async function loadFile(source: string | URL, cache?: "reload"): Promise<WebAssembly.Module> {
  const stall = new AbortController();
  let idleTicks = 0;
  const ticking = setInterval(() => ++idleTicks > (cache ? RETRY_STALL_TICKS : STALL_TICKS) && stall.abort(), TICK_MS);
  const fail = (cause: unknown): never => {
    throw new TypeError(`cannot load the WebAssembly file from ${source} (${String(cause)})`, { cause });
  };
  const watch = async (response: Response) => {
    // A clone leaves the original response to the compiler, which needs it for its code cache.
    const reader = response.clone().body!.getReader();
    while (!(await reader.read()).done) idleTicks = 0;
  };
  const stop = () => clearInterval(ticking);
  try {
    const response = await fetch(source, { signal: stall.signal, ...(cache && { cache }) }).catch(fail);
    watch(response).then(stop, stop);
    return await compile(source, response);
  } catch (error) {
    if (!stall.signal.aborted) throw error;
    return cache ? fail("stalled") : loadFile(source, "reload");
  } finally {
    stop();
  }
}

async function compile(source: string | URL, response: Response): Promise<WebAssembly.Module> {
  // compileStreaming requires the media type, which simple file servers do not always send.
  if (response.ok && response.headers.get("content-type")?.startsWith("application/wasm"))
    return WebAssembly.compileStreaming(response);
  // A dev server answers a request for a missing file with index.html.
  const bytes = await response.arrayBuffer();
  if (response.ok && String.fromCharCode(...new Uint8Array(bytes.slice(0, MAGIC.length))) === MAGIC)
    return WebAssembly.compile(bytes);
  throw new Error(
    `cannot load the WebAssembly file from ${source} (${response.ok ? "not WebAssembly" : `status ${response.status}`}). ` +
      'Check that it is deployed, or import from "cachelet/inline"',
  );
}
