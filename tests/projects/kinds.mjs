// The kinds of project that people add the package to. Each is installed and built with its tools as published, and must answer.
//
// `packages` are installed beside cachelet; `files` are written; `build` is run; then either `run` prints "PONG 1", or a page does as its
// title: one of the folder `site`, or one that the command `serve` has on the port of CACHELET_PORT; or `check` tries the project in a
// way of its own. `says` is an error in its place that names the cure.
import { adapterProjects } from "./adapters.mjs";
import * as nextCache from "./next-cache.mjs";
import * as testRunners from "./test-runners.mjs";

const answer = `.then((db) => (db.set("a", 1), db.ping() + " " + db.get("a")))`;
const page = (entry) =>
  `<!doctype html><meta charset="utf-8"><title>…</title><script type="module" src="${entry}"></script>`;
const shown = (from) => `import { open } from "${from}";
open()${answer}.then((text) => (document.title = text), (error) => (document.title = "failed: " + error.message));
`;
const printed = (from) => `import { open } from "${from}";
open()${answer}.then(console.log, (error) => console.log("failed: " + error.message));
`;
const inVite = (version, more = {}) => ({
  packages: { vite: version },
  files: { "index.html": page("/main.js"), "main.js": shown("cachelet"), ...more },
});
const dev = { serve: "vite --host 127.0.0.1 --strictPort --port $CACHELET_PORT" };
const excluded = { "vite.config.js": 'export default { optimizeDeps: { exclude: ["cachelet"] } };\n' };
const ends = /"cachelet\/inline"/;

/** @type {Record<string, object>} */
export const kinds = {
  "vite build": { ...inVite("8.4.4"), build: "vite build", site: "dist" },
  "vite dev": { ...inVite("8.4.4"), ...dev },
  "vite 7 build": { ...inVite("7.3.8"), build: "vite build", site: "dist" },
  "vite 7 dev": { ...inVite("7.3.8"), ...dev, says: ends },
  "vite 7 dev, excluded": { ...inVite("7.3.8", excluded), ...dev },
  "vite 7 dev, inline": { ...inVite("7.3.8", { "main.js": shown("cachelet/inline") }), ...dev },
  "vite 6 build": { ...inVite("6.4.6"), build: "vite build", site: "dist" },
  "vite 6 dev": { ...inVite("6.4.6"), ...dev, says: ends },
  "vite 5 build": { ...inVite("5.4.9"), build: "vite build", site: "dist" },
  "vite 5 dev": { ...inVite("5.4.9"), ...dev, says: ends },
  webpack: {
    packages: { webpack: "5.113.0", "webpack-cli": "7.3.3" },
    files: {
      "src/index.js": shown("cachelet"),
      "dist/index.html": `<!doctype html><meta charset="utf-8"><title>…</title><script src="main.js"></script>`,
    },
    build: "webpack --mode production",
    site: "dist",
  },
  rollup: {
    packages: { rollup: "4.71.1", "@rollup/plugin-node-resolve": "16.1.0" },
    files: { "main.js": shown("cachelet"), "dist/index.html": page("main.js") },
    build: "rollup main.js -d dist -p node-resolve={browser:true}",
    site: "dist",
    says: ends,
  },
  "rollup, inline": {
    packages: { rollup: "4.71.1", "@rollup/plugin-node-resolve": "16.1.0" },
    files: { "main.js": shown("cachelet/inline"), "dist/index.html": page("main.js") },
    build: "rollup main.js -d dist -p node-resolve={browser:true}",
    site: "dist",
  },
  "esbuild for browsers": {
    packages: { esbuild: "0.28.2" },
    files: { "main.js": shown("cachelet"), "dist/index.html": page("main.js") },
    build: "esbuild main.js --bundle --format=esm --outdir=dist",
    site: "dist",
    says: ends,
  },
  "esbuild for browsers, inline": {
    packages: { esbuild: "0.28.2" },
    files: { "main.js": shown("cachelet/inline"), "dist/index.html": page("main.js") },
    build: "esbuild main.js --bundle --outdir=dist",
    site: "dist",
  },
  "esbuild for node": {
    packages: { esbuild: "0.28.2" },
    files: { "main.js": printed("cachelet") },
    build: "esbuild main.js --bundle --platform=node --format=esm --outfile=out.mjs",
    run: "node out.mjs",
    says: ends,
  },
  "esbuild for node, inline": {
    packages: { esbuild: "0.28.2" },
    files: { "main.js": printed("cachelet/inline") },
    build: "esbuild main.js --bundle --platform=node --outfile=out.cjs",
    run: "node out.cjs",
  },
  parcel: {
    packages: { parcel: "2.16.4" },
    files: {
      "src/index.html": page("./main.js"),
      "src/main.js": shown("cachelet"),
      // Parcel 2.16.4 fails with later versions of its own @lezer/lr.
      "package.json": { "@parcel/resolver-default": { packageExports: true }, overrides: { "@lezer/lr": "1.4.2" } },
    },
    build: "parcel build src/index.html --no-cache",
    site: "dist",
  },
  "bun build": {
    packages: { bun: "1.4.5" },
    files: { "main.js": printed("cachelet/inline") },
    build: "bun build main.js --target=bun --outfile=out.js",
    run: "bun out.js",
  },
  bun: { packages: { bun: "1.4.5" }, files: { "main.js": printed("cachelet") }, run: "bun main.js" },
  jest: {
    packages: { jest: "30.5.2" },
    files: {
      "package.json": { type: "commonjs" },
      "cache.test.js": `const { openSync, ReplyError } = require("cachelet");
test("counts", () => {
  const db = openSync();
  expect(db.incr("a")).toBe(1);
  expect(() => db.lpush("a", 1)).toThrow(ReplyError);
  console.log(db.ping() + " " + db.get("a"));
});
`,
    },
    run: "jest --verbose=false",
  },
  "drivers in jest 30": testRunners.jest("30.5.2"),
  "drivers in jest 29": testRunners.jest("29.7.0"),
  "drivers in vitest 4": testRunners.vitest("4.1.12", "6.4.1"),
  "drivers in vitest 3": testRunners.vitest("3.0.1", "6.4.1"),
  "jest with jsdom": {
    packages: { jest: "30.5.2", "jest-environment-jsdom": "30.5.2" },
    files: {
      "package.json": { type: "commonjs" },
      "cache.test.js": `/** @jest-environment jsdom */
const { openSync } = require("cachelet");
test("counts", () => {
  const db = openSync();
  db.set("a", 1);
  db.set("b", new Uint8Array([1, 2]));
  db.set("c", Buffer.from([1, 2]));
  expect(db.strlen("b") + db.strlen("c")).toBe(4);
  console.log(db.ping() + " " + db.get("a"));
});
`,
    },
    run: "jest --verbose=false",
  },
  ...adapterProjects,
  "hono 5": {
    packages: { hono: "5.0.3" },
    files: {
      "main.js": `import { Hono } from "hono";
import { open } from "cachelet";
import { cache, session } from "cachelet/hono";
const db = await open();
const app = new Hono();
let made = 0;
app.get("/made", cache(db), (c) => c.text(String(++made)));
app.use(session(db));
app.post("/", (c) => (c.var.session.set("name", db.ping()), c.text("hello")));
app.get("/", (c) => c.text(c.var.session.get("name")));
const works = [];
const ask = async (path, init) => {
  const response = await app.request(path, init, {}, { waitUntil: (work) => works.push(work) });
  return [await response.text(), response.headers.get("set-cookie")];
};
await ask("/made");
await Promise.all(works);
const [, cookie] = await ask("/", { method: "POST" });
console.log((await ask("/", { headers: { cookie } }))[0] + " " + (await ask("/made"))[0]);
`,
    },
    run: "node main.js",
  },
  "vitest with jsdom": {
    packages: { vitest: "3.0.1", jsdom: "26.1.0" },
    files: {
      "cache.test.js": `// @vitest-environment jsdom
import { open } from "cachelet";
import { expect, test } from "vitest";
test("counts", async () => {
  const db = await open();
  db.set("a", 1);
  db.set("b", Buffer.from([1, 2]));
  expect(db.strlen("b")).toBe(2);
  console.log(db.ping() + " " + db.get("a"));
});
`,
    },
    run: "vitest run",
  },
  "typescript 5 with node10": {
    packages: { typescript: "5.9.3", "@types/node": "20.19.43" },
    files: {
      "package.json": { type: "commonjs" },
      "main.ts": `import { openSync } from "cachelet";
import { files } from "cachelet/storage/files";
const db = openSync({ storage: files("data") });
db.set("a", 1);
console.log(db.ping() + " " + db.get("a"));
`,
    },
    build: "tsc main.ts --strict --target es2022 --module commonjs --moduleResolution node10",
    run: "node main.js",
  },
  "next.js": {
    packages: { next: "15.5.29", react: "19.3.1", "react-dom": "19.3.1" },
    files: {
      "next.config.mjs": 'export default { serverExternalPackages: ["cachelet"] };\n',
      "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;\n",
      "app/page.js": `import { open } from "cachelet";
import { Shown } from "./shown.js";
export const dynamic = "force-dynamic";
export default async function Page() {
  const db = await open();
  return <Shown from={db.ping()} />;
}
`,
      "app/api/route.js": `import { open } from "cachelet";
const db = open();
export const GET = async () => new Response(String((await db).incr("visits")));
`,
      "app/shown.js": `"use client";
import { useEffect } from "react";
import { open } from "cachelet";
export function Shown({ from }) {
  useEffect(() => {
    Promise.all([open(), fetch("/api").then((response) => response.text())]).then(
      ([db, visits]) => (document.title = (db.ping() === from ? from : "other") + " " + visits),
      (error) => (document.title = "failed: " + error.message),
    );
  }, []);
  return null;
}
`,
    },
    build: "next build",
    serve: "next start -H 127.0.0.1 -p $CACHELET_PORT",
  },
  "next.js 16, its cache shared": {
    packages: { next: "16.5.3", react: "19.3.1", "react-dom": "19.3.1" },
    ...nextCache.site({ cacheComponents: false }),
  },
  "next.js 16, cache components": {
    packages: { next: "16.5.3", react: "19.3.1", "react-dom": "19.3.1" },
    ...nextCache.site({ cacheComponents: true }),
  },
  "cloudflare's vite plugin": {
    packages: { vite: "7.3.8", "@cloudflare/vite-plugin": "1.70.2", wrangler: "4.173.1" },
    files: {
      "vite.config.js":
        'import { cloudflare } from "@cloudflare/vite-plugin";\nexport default { plugins: [cloudflare({ inspectorPort: false })] };\n',
      "wrangler.jsonc": { name: "cache", main: "worker.js", compatibility_date: "2026-04-01" },
      "worker.js": `import { openSync } from "cachelet";
let db;
export default {
  fetch() {
    db ??= openSync();
    db.set("a", 1);
    return new Response("<title>" + db.ping() + " " + db.get("a") + "</title>", { headers: { "content-type": "text/html" } });
  },
};
`,
    },
    ...dev,
  },
};
