// Node: the engine is a file beside this one, compiled at the first open.
import "./globals.js";
import { closeSync, openSync as openFile, readFileSync, readSync } from "node:fs";
import process from "node:process";
import { engineBytes } from "#embedded";
import { setSource } from "../engine/chance.js";
import { openStored, openWith } from "../client/open.js";
import type { Cachelet, OpenOptions } from "../index.js";
import { setDial } from "../database/links.js";
import { endingOf, settledAtExit } from "./exit.js";

export * from "../index.js";

// To load `crypto` takes two milliseconds, a quarter of what a first reply did. The kernel's randomness is a file, on most systems.
setSource(() => {
  // On Windows, this path names an ordinary file, which another user could create.
  if (process.platform === "win32") return undefined;
  try {
    const file = openFile("/dev/urandom", "r");
    try {
      const seed = new Uint32Array(2);
      return readSync(file, seed) === seed.byteLength ? seed : undefined;
    } finally {
      closeSync(file);
    }
  } catch {
    return undefined;
  }
});

// Loaded when it is wanted: a program that connects to nobody starts without it.
setDial(async (...address) => (await import("../database/sockets.js")).dialNode(...address));

let compiled: WebAssembly.Module | undefined;

function engineFile(): Uint8Array<ArrayBuffer> {
  try {
    return readFileSync(new URL("../wasm/cachelet.wasm", import.meta.url));
  } catch (cause) {
    // Bundlers lose or move the file, so they get an embedded engine, unless they define this constant as false.
    const embedded = (globalThis as { CACHELET_INLINE?: boolean }).CACHELET_INLINE !== false && engineBytes();
    if (embedded) return embedded;
    throw new Error('cannot find the WebAssembly file. Your bundler may not have copied it. Import from "cachelet/inline" instead, or mark "cachelet" as external', { cause });
  }
}

/** The compiled engine, for `module` of {@link open} and for other threads; the same at every call. */
export async function loadEngine(): Promise<WebAssembly.Module> {
  return engineModule();
}

function engineModule(): WebAssembly.Module {
  compiled ??= new WebAssembly.Module(engineFile());
  return compiled;
}

const ending = endingOf(process);

/** Opens a database, without waiting. */
export function openSync(options: OpenOptions = {}): Cachelet {
  return settledAtExit(openWith(options.module ?? engineModule(), options), ending);
}

/** Opens a database. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return settledAtExit(await openStored(options.module ?? engineModule(), options), ending);
}
