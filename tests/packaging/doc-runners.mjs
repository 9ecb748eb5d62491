// Runs an instrumented example against the packed package, and returns the results that it recorded.
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import { createReadStream, existsSync, mkdtempSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { basename, dirname, extname, join, normalize } from "node:path";
import { build, transformSync } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { assertResults, instrument } from "./doc-examples.mjs";

export const deno = process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno");

/** Runs an example in a process of its own, which must exit by itself. Its working directory is empty. */
function runProcess(file, program, args) {
  const cwd = mkdtempSync(join(dirname(file), "run-"));
  const main = `import { writeFileSync } from "node:fs";
    import process from "node:process";
    import "../${basename(file)}";
    process.once("exit", () => writeFileSync("results.json", JSON.stringify(docResults)));`;
  writeFileSync(join(cwd, "main.mjs"), main);
  const { status, stdout, stderr } = spawnSync(program, [...args, "main.mjs"], {
    cwd,
    // Deno.openKv() stores its default database below DENO_DIR.
    env: { ...process.env, DENO_DIR: join(cwd, ".deno") },
    encoding: "utf8",
    timeout: 60_000,
  });
  assert.equal(status, 0, stdout + stderr);
  return JSON.parse(readFileSync(join(cwd, "results.json"), "utf8"));
}

/** Runs an example in the directory `work`, and compares its results. The package is installed in the parent directory. */
export async function runExample({ language, runtime, code }, work) {
  const file = join(work, "example.mjs");
  writeFileSync(file, transformSync(instrument(code), { loader: language, jsx: "automatic", target: "es2025" }).code);
  assertResults(code, await runners[runtime]({ file, code, folder: dirname(work) }));
}

export const runners = {
  node: ({ file }) => runProcess(file, process.execPath, []),
  deno({ file, folder }) {
    const permissions = ["--no-prompt", `--allow-read=${folder}`, "--allow-write=."];
    return runProcess(file, deno, ["run", "--unstable-kv", "--node-modules-dir=manual", ...permissions]);
  },
  async worker({ file, code, folder }) {
    const contents = `import worker from "./${basename(file)}";
      export * from "./${basename(file)}";
      export default {
        fetch: (request, ...rest) =>
          request.url.endsWith("/doc-results") ? Response.json(docResults) : worker.fetch(request, ...rest),
      };`;
    const wasm = readFileSync(join(folder, "node_modules/cachelet/dist/wasm/cachelet.wasm"));
    const bundle = await bundleWorker(contents, { directory: dirname(file), wasm });
    const classes = [...code.matchAll(/^export class (\w+)/gm)].map(([, name]) => name);
    const miniflare = startWorker(bundle, {
      kvNamespaces: ["KV"],
      bindings: { TOKEN: "secret" },
      durableObjects: Object.fromEntries(
        classes.flatMap((className) => ["CACHE", className.toUpperCase()].map((binding) => [binding, className])),
      ),
    });
    try {
      const response = await miniflare.dispatchFetch("http://worker/", {
        headers: { authorization: "Bearer secret" },
        ...(code.includes("restHandler") ? { method: "POST", body: '["PING"]' } : {}),
      });
      assert.ok(response.ok, `${response.status} ${await response.text()}`);
      return await (await miniflare.dispatchFetch("http://worker/doc-results")).json();
    } finally {
      await miniflare.dispose();
    }
  },
  async browser({ file: source, folder }) {
    const file = source.replace(/\.mjs$/, ".js");
    // Entry points that locate the wasm file relative to themselves stay out of the bundle.
    const apart = {
      name: "apart",
      setup: (build) =>
        build.onResolve({ filter: /^cachelet(?:\/slim|\/tabs|\/storage\/.*)?$/ }, ({ path }) => ({
          path,
          external: true,
        })),
    };
    await build({
      entryPoints: [source],
      bundle: true,
      outfile: file,
      format: "esm",
      target: "es2025",
      conditions: ["browser"],
      plugins: [apart],
      logLevel: "error",
    });
    const site = join(folder, "node_modules/cachelet");
    const { exports } = JSON.parse(readFileSync(join(site, "package.json"), "utf8"));
    const imports = {
      cachelet: exports["."].browser.default,
      "cachelet/slim": exports["./slim"].browser.default,
      "cachelet/tabs": exports["./tabs"].default,
    };
    for (const store of ["indexeddb", "opfs", "memory"])
      imports[`cachelet/storage/${store}`] = exports["./storage/*"].default.replace("*", store);
    for (const name of Object.keys(imports)) imports[name] = imports[name].slice(1);
    const page = `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script type="importmap">${JSON.stringify({ imports })}</script>
<script type="module">import("/example.mjs").then(() => (document.title = "done"), (error) => (document.title = error.stack));</script>`;
    const types = { ".js": "text/javascript", ".wasm": "application/wasm" };
    const server = createServer((request, response) => {
      const path = normalize(new URL(request.url, "http://localhost").pathname);
      const from = path === "/example.mjs" ? file : join(site, path);
      if (path === "/") return response.writeHead(200, { "content-type": "text/html" }).end(page);
      if (!existsSync(from) || !statSync(from).isFile()) return response.writeHead(404).end();
      response.writeHead(200, { "content-type": types[extname(from)] ?? "text/javascript" });
      createReadStream(from).pipe(response);
    });
    await new Promise((done) => server.listen(0, "127.0.0.1", done));
    const browser = await launch();
    try {
      const tab = await browser.newPage();
      await tab.goto(`http://127.0.0.1:${server.address().port}/`);
      await tab.waitForFunction(() => document.title !== "");
      assert.equal(await tab.title(), "done");
      return await tab.evaluate(() => globalThis.docResults);
    } finally {
      await browser.close();
      server.closeAllConnections();
      server.close();
    }
  },
};
