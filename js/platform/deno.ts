// Deno: the engine is a file beside this one (or on the server this one came from), compiled at the first open.
import { openStored, openWith } from "../client/open.js";
import type { Cachelet, OpenOptions } from "../index.js";
import { type ByteStream, setDial } from "../database/links.js";
import { type Ending, settledAtExit } from "./exit.js";
import { engineBytes } from "./lazy-embedded.js";

export * from "../index.js";

/** The part of Deno that is used here. */
declare const Deno: {
  readFileSync(path: URL): Uint8Array<ArrayBuffer>;
} & Record<"connect" | "connectTls", (to: { hostname: string; port: number }) => Promise<ByteStream & Record<"remoteAddr" | "localAddr", { hostname: string; port: number }>>>;

setDial(async (hostname, port, options) => {
  const { readable, writable, remoteAddr, localAddr } = await Deno[options?.tls ? "connectTls" : "connect"]({ hostname, port });
  return { readable, writable, addresses: [`${remoteAddr.hostname}:${remoteAddr.port}`, `${localAddr.hostname}:${localAddr.port}`] };
});

let compiled: WebAssembly.Module | undefined;
let compiling: Promise<WebAssembly.Module> | undefined;

const url = () => new URL("../wasm/cachelet.wasm", import.meta.url);

/** Compiles the engine that a bundle contains. It comes before the file, because looking for that needs a permission. */
function embedded(): WebAssembly.Module | undefined {
  const bytes = engineBytes();
  return bytes && new WebAssembly.Module(bytes);
}

/** The compiled engine, for `module` of {@link open} and for other threads; the same at every call. */
export async function loadEngine(): Promise<WebAssembly.Module> {
  compiled ??= embedded();
  if (!compiled && url().protocol !== "file:") {
    compiling ??= WebAssembly.compileStreaming(fetch(url()));
    compiled = await compiling;
  }
  return (compiled ??= new WebAssembly.Module(Deno.readFileSync(url())));
}

const ending: Ending = {
  // What nobody catches ends the program without an unload.
  atExit: (end) => ["unload", "error", "unhandledrejection"].forEach((event) => globalThis.addEventListener(event, end)),
  atIdle: (idle) => globalThis.addEventListener("beforeunload", (event) => idle() && event.preventDefault()),
};

/** Opens a database, without waiting. Needs `--allow-read` for the engine's file. */
export function openSync(options: OpenOptions = {}): Cachelet {
  const module = options.module ?? (compiled ??= embedded() ?? new WebAssembly.Module(Deno.readFileSync(url())));
  return settledAtExit(openWith(module, options), ending);
}

/** Opens a database. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return settledAtExit(await openStored(options.module ?? (await loadEngine()), options), ending);
}
