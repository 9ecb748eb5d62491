// `cachelet/inline`: the engine embedded in JavaScript, for setups that lose the wasm file, such as some bundlers, test
// runners and single-file executables. It is a third larger on disk, about the same size over the network, and is
// unpacked on first use. Cloudflare Workers cannot compile at run time, so they get the ordinary entry point.
import { openStored, openWith } from "./client/open.js";
import type { Cachelet, OpenOptions } from "./index.js";
import { flushedWhenHidden } from "./platform/hidden.js";
import { endingOf, type Program, settledAtExit } from "./platform/exit.js";
import { explainPolicy } from "./platform/policy.js";
import { engineBytes } from "./wasm/packed.js";

export * from "./index.js";

let compiled: WebAssembly.Module | undefined;

/**
 * Resolves to the compiled engine, for the `module` option of {@link open} and for other threads. Every call returns
 * the same one.
 */
export async function loadEngine(): Promise<WebAssembly.Module> {
  return engineModule();
}

function engineModule(): WebAssembly.Module {
  try {
    return (compiled ??= new WebAssembly.Module(engineBytes()));
  } catch (error) {
    throw explainPolicy(error);
  }
}

async function compileInBackground(): Promise<WebAssembly.Module> {
  try {
    return (compiled ??= await WebAssembly.compile(engineBytes()));
  } catch (error) {
    throw explainPolicy(error);
  }
}

const withFlushOnExit = (db: Cachelet, options: OpenOptions): Cachelet => {
  if (options.storage && typeof document !== "undefined") return flushedWhenHidden(db);
  return settledAtExit(db, endingOf((globalThis as { process?: Program }).process));
};

/** Opens a database synchronously. */
export function openSync(options: OpenOptions = {}): Cachelet {
  return withFlushOnExit(openWith(options.module ?? engineModule(), options), options);
}

/** Opens a database. */
export async function open(options: OpenOptions = {}): Promise<Cachelet> {
  return withFlushOnExit(await openStored(options.module ?? (await compileInBackground()), options), options);
}
