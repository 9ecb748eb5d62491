// Builds a Next.js site with OpenNext and Wrangler, for open-next.test.mjs and the benchmark.
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, extname, join } from "node:path";
import { filesBelow } from "../../../scripts/shell.mjs";
import { install, shell } from "./projects.test.mjs";

const PACKAGES = {
  "@opennextjs/cloudflare": "1.20.18",
  "@types/node": "26.6.13",
  "@types/react": "19.3.4",
  // This OpenNext cannot run Next.js 16.5.3, which loads a manifest with a dynamic require().
  next: "16.4.6",
  react: "19.3.1",
  "react-dom": "19.3.1",
  typescript: "5.9.3",
  wrangler: "4.173.1",
};

const MODULE_TYPES = { ".js": "ESModule", ".wasm": "CompiledWasm" };
const BUILD_TIMEOUT_MS = 1_800_000;

/** A next.config.mjs. By default, Next may look up security advisories on the internet. */
export const nextConfig = (experimental) =>
  `export default ${JSON.stringify({ experimental: { agentUpgrade: false, ...experimental } })};`;

export function write(folder, files) {
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), typeof content === "string" ? content : JSON.stringify(content));
  }
}

/** Returns the folder of an installed project. CACHELET_PROJECT names one to reuse and keep. */
export async function createSite(packages = {}) {
  const folder = process.env.CACHELET_PROJECT ?? realpathSync(mkdtempSync(join(tmpdir(), "cachelet-open-next-")));
  if (!process.env.CACHELET_PROJECT) process.once("exit", () => rmSync(folder, { recursive: true, force: true }));
  for (const name of ["app", "pages"]) rmSync(join(folder, name), { recursive: true, force: true });
  write(folder, {
    "package.json": { name: "site", private: true, scripts: { build: "next build" } },
    "wrangler.jsonc": {
      name: "site",
      main: "worker.js",
      compatibility_date: "2026-12-01",
      compatibility_flags: ["nodejs_compat"],
      assets: { directory: ".open-next/assets", binding: "ASSETS" },
      durable_objects: { bindings: [{ name: "NEXT_CACHE", class_name: "NextCacheObject" }] },
      exports: { NextCacheObject: { type: "durable-object", storage: "sqlite" } },
    },
    "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;",
  });
  await install(folder, { ...PACKAGES, ...packages });
  return folder;
}

/** Adds files, and runs the steps of a deployment up to the upload. Returns the Worker's options for Miniflare. */
export async function buildSite(folder, name, files) {
  const output = join(folder, `.${name}`);
  rmSync(output, { recursive: true, force: true });
  write(folder, files);
  const run = (command) => shell(folder, `npx --no-install ${command}`, "", BUILD_TIMEOUT_MS);
  await run("opennextjs-cloudflare build");
  await run("opennextjs-cloudflare populateCache local");
  await run(`wrangler deploy --dry-run --outdir .${name}/code`);
  renameSync(join(folder, ".open-next/assets"), join(output, "assets"));
  const code = join(output, "code");
  const modules = [...new Set(["worker.js", ...filesBelow(code)])].filter((file) => extname(file) in MODULE_TYPES);
  return {
    modules: modules.map((file) => ({
      type: MODULE_TYPES[extname(file)],
      path: `/${file}`,
      contents: readFileSync(join(code, file)),
    })),
    modulesRoot: "/",
    assets: { directory: join(output, "assets"), binding: "ASSETS", routerConfig: { has_user_worker: true } },
  };
}
