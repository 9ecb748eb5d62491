// @ts-check
// Builds the documentation site. It prepares Markdown in target/docs-build/site, and VitePress renders it.
//
//   index.html    README.md, below a headline
//   docs/         the pages of docs/
//   examples/ …   the other files to which those pages link, as source listings
//   api/          the API reference, from the declarations in dist/
//   console/      the playground, which is a copy of dist/site
import { cpSync, existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Advice, exclusively, root, run, withProgress } from "../shell.mjs";
import { writeApi } from "./api.mjs";
import { assertLinks } from "./links.mjs";
import { writePages } from "./pages.mjs";
import { copyPlayground } from "./playground.mjs";
import { installTools, WORK } from "./tools.mjs";

export const OUT = join(root, "target/docs");
const SOURCES = join(WORK, "site");

/**
 * Adds the slashes at both ends. They are optional, because Git Bash rewrites an argument that starts with one.
 * @param {string} path
 */
export function normalizeBase(path) {
  const segments = path.split("/").filter(Boolean);
  if (!segments.every((segment) => /^\.?[\w~-][\w.~-]*$/.test(segment)))
    throw new Advice(`Invalid --base "${path}": expected a URL path such as /cachelet/`);
  return ["", ...segments, ""].join("/");
}

/**
 * The package must be built first.
 * @param {{ base: string, out?: string }} options `out` is emptied.
 */
export async function buildSite({ base, out = OUT }) {
  if (!existsSync(join(root, "dist/site/index.html"))) throw new Advice("dist/site is missing. Run npm run build.");
  await exclusively(join(root, "target/.building-docs"), "build of the site", async () => {
    await installTools();
    rmSync(SOURCES, { recursive: true, force: true });
    cpSync(join(root, "scripts/docs/vitepress"), join(SOURCES, ".vitepress"), { recursive: true });
    const manual = writePages(SOURCES);
    const api = await withProgress("generating the API reference", () => writeApi(join(SOURCES, "api")));
    writeFileSync(join(SOURCES, ".vitepress/site.json"), JSON.stringify({ ...manual, api, base, out }));

    const vitepress = [join(WORK, "node_modules/vitepress/bin/vitepress.js"), "build", SOURCES];
    const isBuilt = await withProgress("rendering the pages", () => run(process.execPath, vitepress, { cwd: WORK }));
    if (!isBuilt) throw new Advice("VitePress failed: see its message above.");
    copyPlayground(out);
    assertLinks(out, base);
  });
}
