// Bundles Workers and runs them in workerd, through Miniflare.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { installed } from "../js/package.mjs";
import { startInProduction } from "./production/index.mjs";

/** Follows the workerd release in the `overrides` of package.json. */
const COMPATIBILITY_DATE = "2026-12-01";

/** An import specifier for wait.mjs, for use in the source of a Worker: `import { until } from ${WAIT_MODULE};`. */
export const WAIT_MODULE = JSON.stringify(join(import.meta.dirname, "wait.mjs"));

/**
 * Bundles a Worker as Wrangler would, and returns the options that give Miniflare its modules.
 * @param {string} source The Worker's main module.
 * @param {object} [options]
 * @param {string} [options.directory] Where imports are resolved. By default, `cachelet` is the packed package.
 * @param {Uint8Array} [options.wasm] The engine. By default, that of the packed package.
 * @param {Record<string, string>} [options.alias] The esbuild option, which replaces imported packages.
 * @param {boolean} [options.ignoreAnnotations] The esbuild option, which keeps modules that are marked side-effect free.
 */
export async function bundleWorker(
  source,
  { directory = installed(), wasm = packedEngine(), alias, ignoreAnnotations } = {},
) {
  const { outputFiles } = await build({
    stdin: { contents: source, resolveDir: directory },
    bundle: true,
    write: false,
    format: "esm",
    target: "es2025",
    conditions: ["workerd"],
    external: ["*.wasm", "cloudflare:*", "node:*", "workerd:*"],
    alias,
    ignoreAnnotations,
    logLevel: "error",
  });
  return {
    // The package imports "../wasm/cachelet.wasm", so these paths mirror its layout.
    modules: [
      { type: "ESModule", path: "platform/worker.mjs", contents: outputFiles[0].text },
      { type: "CompiledWasm", path: "wasm/cachelet.wasm", contents: wasm },
    ],
    modulesRoot: "/",
  };
}

function packedEngine() {
  return readFileSync(join(installed(), "node_modules/cachelet/dist/wasm/cachelet.wasm"));
}

/**
 * Starts workerd on the loopback interface, in production mode.
 * Await `ready` for its URL, and call `dispose()` to stop it.
 * @param {object} bundle The result of {@link bundleWorker}.
 * @param {Record<string, any>} [options] Miniflare's options. A class name in `durableObjects` gets SQLite storage.
 *   Each entry of `workers` runs the bundle in an isolate of its own. `production` has the options of production mode.
 * @example
 * const worker = startWorker(await bundleWorker(source), { durableObjects: { CACHE: "Cache" } });
 * t.after(() => worker.dispose());
 * const response = await worker.dispatchFetch("http://worker/");
 */
export function startWorker(bundle, { workers, production = {}, ...options } = {}) {
  const configure = ({ durableObjects = {}, ...rest }) => ({
    compatibilityDate: COMPATIBILITY_DATE,
    ...bundle,
    ...rest,
    durableObjects: Object.fromEntries(
      Object.entries(durableObjects).map(([binding, object]) => [
        binding,
        { useSQLite: true, ...(typeof object === "string" ? { className: object } : object) },
      ]),
    ),
  });
  const configuration = {
    // Otherwise Miniflare downloads the contents of `request.cf` from Cloudflare.
    cf: false,
    host: "127.0.0.1",
    ...(workers ? { ...options, workers: workers.map(configure) } : configure(options)),
  };
  return startInProduction(configuration, production);
}
