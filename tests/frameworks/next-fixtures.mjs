// A build directory and values for the tests of cachelet/next. tests/packaging/projects/next-cache.mjs uses Next.js itself.
import { mkdirSync, mkdtempSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { stat } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { cacheHandler, directiveHandler } from "../../dist/frameworks/next.js";

const root = mkdtempSync(join(tmpdir(), "cachelet-next-"));
process.once("exit", () => rmSync(root, { recursive: true, force: true }));

function write(path, content) {
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, typeof content === "string" ? content : JSON.stringify(content));
}

// Next.js is too large to be a development dependency. This has the interface of its FileSystemCache, with one file for
// each value, and does not check its keys.
write(
  join(root, "node_modules/next/dist/server/lib/incremental-cache/file-system-cache.js"),
  `const fs = require("node:fs");
exports.default = class {
  constructor(site) { this.site = site; }
  path(key) { return this.site.serverDistDir + "/app/" + key + ".meta"; }
  async get(key) {
    if (!fs.existsSync(this.path(key))) return null;
    return { lastModified: fs.statSync(this.path(key)).mtimeMs, value: JSON.parse(fs.readFileSync(this.path(key))) };
  }
  async set(key, value) { if (this.site.flushToDisk) fs.writeFileSync(this.path(key), JSON.stringify(value)); }
};`,
);

write(join(root, "node_modules/next/package.json"), { version: "16.5.3" });

/** Gives a build its own version of Next.js. */
export const useVersion = ({ serverDistDir }, version) =>
  write(join(serverDistDir, "node_modules/next/package.json"), { version });

export const DAY = 86_400_000;
export const PAGE = { kind: "APP_PAGE", isFallback: false };
export const ON_DEMAND = { "x-prerender-revalidate": "secret" };

export const page = (html, tags = ["a", "_N_T_/"]) => ({
  kind: "APP_PAGE",
  html,
  headers: { "x-next-cache-tags": tags.join(",") },
});

export const fetched = (body) => ({ kind: "FETCH", data: { body }, revalidate: 60 });

/** A "use cache" result whose rendering begins now. */
export const entry = (text, more) => ({
  value: new Response(text).body,
  tags: ["a"],
  stale: 300,
  timestamp: performance.timeOrigin + performance.now(),
  expire: 3600,
  revalidate: 900,
  ...more,
});

export const textOf = async (found) => found && new Response(found.value).text();

let builds = 0;

/** Writes a build with `pages`, by key. Returns the argument with which Next constructs a handler. */
export function build(pages = {}, { id = `build-${builds}`, time = Date.now() - DAY, notFoundRoutes = [] } = {}) {
  const directory = join(root, String(builds++));
  const serverDistDir = join(directory, "server");
  mkdirSync(join(serverDistDir, "app"), { recursive: true });
  const files = { BUILD_ID: id };
  for (const [key, value] of Object.entries(pages)) files[`server/app/${key}.meta`] = value;
  files["prerender-manifest.json"] = {
    routes: Object.fromEntries(Object.keys(pages).map((key) => [key, { initialRevalidateSeconds: false }])),
    dynamicRoutes: {},
    notFoundRoutes,
    preview: { previewModeId: "secret" },
  };
  for (const [name, content] of Object.entries(files)) {
    write(join(directory, name), content);
    utimesSync(join(directory, name), time / 1000, time / 1000);
  }
  return { fs: { readFileSync, stat }, serverDistDir };
}

/** One process of a site. As in Next, each request has its own handler. */
export function instance(database, site, options) {
  const Handler = cacheHandler(database, { timeout: "1m", ...options });
  const request = (_requestHeaders = {}) => new Handler({ ...site, _requestHeaders });
  return {
    request,
    directive: directiveHandler(database, { timeout: "1m", ...options }),
    revalidate: (tags, durations) => request().revalidateTag(tags, durations),
    /** Looks a key up and stores a value for it, as a request that renders does. */
    async render(key, value, context = PAGE, headers = {}) {
      const handler = request(headers);
      await handler.get(key, context);
      const isFetch = context.kind === "FETCH";
      await handler.set(key, value, isFetch ? { fetchCache: true, tags: context.tags } : context);
    },
    show: async (key, context = PAGE) => describe(await request().get(key, context)),
  };
}

/** What Next does with the result of `get`: "miss", "must render", the content, or "stale " and the content. */
export function describe(found) {
  if (!found) return "miss";
  if (found.lastModified === -1) return "must render";
  const isStale = found.lastModified < 0 || found.cacheControl?.revalidate === 1;
  return `${isStale ? "stale " : ""}${found.value?.html ?? found.value?.data.body}`;
}
