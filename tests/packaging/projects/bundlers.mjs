// Projects that bundle the package, with default settings unless their name says otherwise. kinds.mjs explains the fields.

const page = (entry, type = "module") =>
  `<!doctype html><meta charset="utf-8"><title>…</title><script type="${type}" src="${entry}"></script>`;

/** A program that passes the replies of the client that `opening` resolves to, or its error, to `report`. */
const program = (imports, opening, report = "(text) => (document.title = text)") => `${imports}
${opening}
  .then(async (db) => (await db.set("a", 1), (await db.ping()) + " " + (await db.get("a"))))
  .catch((error) => "failed: " + error.message)
  .then(${report});
`;
const opened = (from, report) => program(`import { open } from "${from}";`, "open()", report);
const openedSync = (from) =>
  program(`import { loadEngine, openSync } from "${from}";`, "loadEngine().then(() => openSync())");
const shared = (from, open = "openShared") =>
  program(
    `import { indexedDB } from "cachelet/storage/indexeddb";\nimport { ${open} } from "${from}";`,
    `${open}("app", { storage: indexedDB("app") })`,
  );
const withModule = program(
  'import { open } from "cachelet";',
  'WebAssembly.compileStreaming(fetch("/wasm/cachelet.wasm")).then((module) => open({ module }))',
);
const printed = (from) => opened(from, "console.log");
const printedSync = (from) =>
  program(`import { openSync } from "${from}";`, "Promise.resolve().then(() => openSync())", "console.log");

// Each bundler is a function from the source of a program to a project.
const viteFiles = (main) => ({ "index.html": page("/main.js"), "main.js": main });
const viteBuild = (vite) => (main) => ({
  packages: { vite },
  files: viteFiles(main),
  build: "vite build",
  site: "dist",
});
const viteDev = (vite, config) => (main) => ({
  packages: { vite },
  files: { ...viteFiles(main), ...(config && { "vite.config.js": `export default ${JSON.stringify(config)};` }) },
  serve: "vite --host 127.0.0.1 --strictPort --port $CACHELET_PORT",
});
const forPages = (packages, build, type) => (main) => ({
  packages,
  files: { "src/main.js": main, "dist/index.html": page("main.js", type) },
  build,
  site: "dist",
});
const forServers = (packages, build, run) => (main) => ({ packages, files: { "main.js": main }, build, run });

const ESBUILD = { esbuild: "0.28.2" };
const ROLLUP = { rollup: "4.71.1", "@rollup/plugin-node-resolve": "16.1.0" };
const WEBPACK = { webpack: "5.113.0", "webpack-cli": "7.3.3" };
const BUN = { bun: "1.4.5" };
const DENO = { deno: "2.9.5" };

const esbuild = (flags = "") => forPages(ESBUILD, `esbuild src/main.js --bundle --outdir=dist ${flags}`);
const rollup = (flags) => forPages(ROLLUP, `rollup src/main.js -p node-resolve={browser:true} ${flags}`);
const webpack = forPages(WEBPACK, "webpack ./src/main.js --mode production --fail-on-warnings --no-performance", "");
const bun = forPages(BUN, "bun build src/main.js --outdir=dist");
/** With this variable, `bun build` sets the same export conditions as the runtime. */
const bunProduction = (target) => (main) => ({
  ...forServers(
    BUN,
    `bun build main.js --target=${target} --minify --outdir=out && rm -r node_modules/cachelet`,
    `${target} out/main.js`,
  )(main),
  buildEnv: "NODE_ENV=production",
});
const denoBundle = (flags = "") =>
  forServers(
    DENO,
    `deno bundle main.js --outdir=out ${flags} && rm -r node_modules/cachelet`,
    "deno run --unstable-kv --no-prompt out/main.js",
  );
const parcel = (manifest) => (main) => ({
  packages: { parcel: "2.16.4" },
  files: {
    "src/index.html": page("./main.js"),
    "src/main.js": main,
    // Parcel 2.16.4 fails with later versions of its own @lezer/lr.
    "package.json": { ...manifest, overrides: { "@lezer/lr": "1.4.2" } },
  },
  build: "parcel build src/index.html --no-cache --no-source-maps",
  site: "dist",
});

/** Copies the wasm file to the URL that an unprocessed `new URL()` resolves to. */
const copying = (project) => ({
  ...project,
  build: `${project.build} && mkdir dist/wasm && cp node_modules/cachelet/dist/wasm/cachelet.wasm dist/wasm`,
});

/** The page downloads exactly one engine. With `isAlone`, the bundler also emits no other. */
const loads = (engine, project, isAlone = false) => ({ ...project, downloads: [engine], emits: isAlone && [engine] });

/** The README's import, and the slim build shared between tabs. */
const bothBuilds = (name, bundler, form, isAlone) => ({
  [name]: loads(`${form} full`, bundler(opened("cachelet")), isAlone),
  [`${name}, slim tabs`]: loads(`${form} slim`, bundler(shared("cachelet/slim/tabs")), isAlone),
  [`${name}, lazy tabs`]: loads(`${form} slim`, bundler(shared("cachelet/slim/tabs", "openSharedLazy")), isAlone),
});

const next = (version, command, config = {}) => ({
  packages: { next: version, react: "19.3.1", "react-dom": "19.3.1" },
  files: {
    "next.config.mjs": `export default ${JSON.stringify(config)};\n`,
    "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;\n",
    "app/page.js": `import { open } from "cachelet";
import { Shown } from "./shown.js";
export const dynamic = "force-dynamic";
export default async function Page() {
  const db = await open();
  return <Shown from={db.ping()} />;
}
`,
    "app/api/route.js": `import { openSync } from "cachelet/slim";
let db;
export const GET = async () => new Response(String((db ??= openSync()).incr("visits")));
`,
    "app/shown.js": `"use client";
import { useEffect } from "react";
import { open } from "cachelet";
let isStarted = false;
export function Shown({ from }) {
  useEffect(() => {
    if (isStarted) return;
    isStarted = true;
    Promise.all([open(), fetch("/api").then((response) => response.text())]).then(
      ([db, visits]) => (document.title = (db.ping() === from ? from : "other") + " " + visits),
      (error) => (document.title = "failed: " + error.message),
    );
  }, []);
  return null;
}
`,
  },
  ...(command === "start" && { build: "next build", site: ".next/static" }),
  serve: `next ${command} -H 127.0.0.1 -p $CACHELET_PORT`,
  downloads: ["file full"],
});

const NO_INLINE = "--define:globalThis.CACHELET_INLINE=false";

/** @type {Record<string, object>} */
export const bundlerProjects = {
  ...bothBuilds("vite 8 build", viteBuild("8.4.4"), "file", true),
  ...bothBuilds("vite 7 build", viteBuild("7.3.8"), "file", true),
  "vite 8 build, openSync": loads("file slim", viteBuild("8.4.4")(openedSync("cachelet/slim")), true),
  "vite 6 build": loads("file full", viteBuild("6.4.6")(opened("cachelet")), true),
  "vite 5 build": loads("file full", viteBuild("5.4.9")(opened("cachelet")), true),
  "vite 8 dev": loads("file full", viteDev("8.4.4")(opened("cachelet"))),
  ...bothBuilds("vite 7 dev", viteDev("7.3.8"), "embedded"),
  "vite 7 dev, tabs": loads("embedded full", viteDev("7.3.8")(shared("cachelet/tabs"))),
  "vite 7 dev, openSync": loads("embedded slim", viteDev("7.3.8")(openedSync("cachelet/slim"))),
  "vite 7 dev, inline": loads("embedded full", viteDev("7.3.8")(opened("cachelet/inline"))),
  "vite 7 dev, excluded": loads(
    "file full",
    viteDev("7.3.8", { optimizeDeps: { exclude: ["cachelet"] } })(opened("cachelet")),
  ),
  "vite 6 dev": loads("embedded full", viteDev("6.4.6")(opened("cachelet"))),
  "vite 5 dev": loads("embedded full", viteDev("5.4.9")(opened("cachelet"))),

  ...bothBuilds("webpack", webpack, "file", true),
  "webpack, openSync": loads("file slim", webpack(openedSync("cachelet/slim")), true),

  ...bothBuilds("rollup", rollup("-d dist"), "embedded", true),
  "rollup, inline": loads("embedded full", rollup("-d dist")(opened("cachelet/inline")), true),
  "rollup, copied file": loads("embedded full", copying(rollup("-d dist")(opened("cachelet")))),
  "rollup, module": loads("file full", copying(rollup("-d dist")(withModule))),
  "rollup, one file": loads("embedded full", rollup("-o dist/main.js --inlineDynamicImports")(opened("cachelet"))),
  "rollup, one file, await": {
    ...rollup("-o dist/main.js --inlineDynamicImports")(program('import { open } from "cachelet";', "await open()")),
    fails: /^failed: top-level await runs before Rollup's inlined imports/,
  },
  "rollup, one file, openSync": loads("file full", copying(rollup("-o dist/main.js")(openedSync("cachelet")))),
  "rollup for node": forServers(
    ROLLUP,
    "rollup main.js -d out -p node-resolve",
    "node out/main.js",
  )(printed("cachelet")),

  ...bothBuilds("esbuild", esbuild(), "embedded", true),
  "esbuild, openSync": loads("embedded slim", esbuild("--format=esm")(openedSync("cachelet/slim")), true),
  "esbuild, inline": loads("embedded full", esbuild()(opened("cachelet/inline")), true),
  "esbuild, copied file": loads("embedded full", copying(esbuild("--format=esm")(opened("cachelet")))),
  "esbuild, splitting": loads("embedded full", esbuild("--format=esm --splitting --minify")(opened("cachelet")), true),
  "esbuild, module, splitting": loads("file full", copying(esbuild("--format=esm --splitting")(withModule))),
  "esbuild, module, no inline": loads("file full", copying(esbuild(NO_INLINE)(withModule)), true),
  "esbuild for node": forServers(
    ESBUILD,
    "esbuild main.js --bundle --platform=node --outfile=out.cjs",
    "node out.cjs",
  )(printedSync("cachelet")),

  ...bothBuilds("bun build", bun, "embedded", true),
  "bun build, openSync": loads("embedded slim", bun(openedSync("cachelet/slim")), true),
  "bun build, copied file": loads("embedded full", copying(bun(opened("cachelet")))),
  "bun build for bun": forServers(
    BUN,
    "bun build main.js --target=bun --outdir=out",
    "bun out/main.js",
  )(printed("cachelet")),
  "bun build for node": forServers(
    BUN,
    "bun build main.js --target=node --outdir=out",
    "node out/main.js",
  )(printedSync("cachelet/slim")),
  bun: forServers(BUN, undefined, "bun main.js")(printed("cachelet")),
  "bun build for bun, production": bunProduction("bun")(printed("cachelet")),
  "bun build for node, production": bunProduction("node")(printedSync("cachelet/slim")),

  "deno bundle": denoBundle()(printed("cachelet")),
  "deno bundle, openSync": denoBundle("--minify")(printedSync("cachelet/slim")),
  "deno bundle, shared": denoBundle("--code-splitting")(
    program(
      'import { openShared } from "cachelet/deno";',
      'Deno.openKv(":memory:").then((kv) => openShared("app", { kv }))',
      "console.log",
    ),
  ),

  ...bothBuilds("parcel", parcel(), "file"),
  "parcel, tabs": loads("file full", parcel()(shared("cachelet/tabs"))),
  "parcel, package exports": loads(
    "file full",
    parcel({ "@parcel/resolver-default": { packageExports: true } })(opened("cachelet")),
  ),

  "next.js 15 build": next("15.5.29", "start"),
  "next.js 15 build, external": next("15.5.29", "start", { serverExternalPackages: ["cachelet"] }),
  "next.js 16 build": next("16.5.3", "start"),
  "next.js 16 dev": next("16.5.3", "dev"),
};
