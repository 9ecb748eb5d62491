// Workers for tests: source that imports the installed package, bundled as Workers are, in the real workerd.
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { installed } from "../js/package.mjs";

/** The modules of a Worker, for Miniflare. */
export async function modulesOf(name, source) {
  const folder = installed();
  writeFileSync(join(folder, `${name}.mjs`), source);
  const bundled = await build({
    entryPoints: [join(folder, `${name}.mjs`)],
    bundle: true,
    write: false,
    format: "esm",
    target: "es2022",
    conditions: ["workerd"],
    external: ["*.wasm", "cloudflare:*"],
    logLevel: "error",
  });
  return {
    modules: [
      { type: "ESModule", path: "platform/worker.mjs", contents: bundled.outputFiles[0].text },
      {
        type: "CompiledWasm",
        path: "wasm/cachelet.wasm",
        contents: readFileSync(join(folder, "node_modules/cachelet/dist/wasm/cachelet.wasm")),
      },
    ],
    modulesRoot: "/",
  };
}
