// Finds which of some names an entry point of the package exports as values. Load it from the workspace.
import { createRequire } from "node:module";
import { fileURLToPath } from "node:url";
import { build } from "esbuild";

/** `how` is "import" or "require" in Node, or the export condition that a bundler uses for another platform. */
export async function exportedAmong(names, how, entry) {
  if (how === "import" || how === "require") {
    const module = how === "import" ? await import(entry) : createRequire(import.meta.url)(entry);
    // Object.keys() would miss names: `require("cachelet/ioredis")` returns a proxy.
    return names.filter((name) => module[name] !== undefined);
  }
  const { metafile } = await build({
    stdin: { contents: `export * from "${entry}";`, resolveDir: fileURLToPath(new URL(".", import.meta.url)) },
    bundle: true,
    write: false,
    metafile: true,
    platform: "neutral",
    conditions: [how],
    external: ["*.wasm", "cloudflare:*", "node:*"],
    logLevel: "silent",
  });
  const [{ exports }] = Object.values(metafile.outputs);
  return names.filter((name) => exports.includes(name));
}
