// Runs examples/live in workerd, inside a Worker that lets a test hibernate it, advance its clock and cut it off.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { extname, join } from "node:path";
import { build } from "esbuild";
import { Response } from "miniflare";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { freePort } from "../js/ports.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { SECRET } from "./hosts.mjs";

const WORKER = `
import unsafe from "workerd:unsafe";
import { cacheletClient } from "cachelet/durable-object";
import { revokeTokens } from "cachelet/http";
import example, { Cache as ExampleCache } from "./worker/index.ts";

let wakes = 0;
let isReachable = true;
let clockOffset = 0;
const { now } = Date;
Date.now = () => now() + clockOffset;

export class Cache extends ExampleCache {
  wake = ++wakes;
}

export default {
  async fetch(request, env) {
    const step = {
      wakes: () => wakes,
      hibernate: () => unsafe.evictAllDurableObjects(),
      advanceClock: (ms) => (clockOffset += ms),
      setReachable: (value) => (isReachable = value),
      call: (args) => cacheletClient(env.CACHE, "shop").call(...args),
      revoke: (user) => revokeTokens(env.CACHELET_TOKEN, user, env.CACHE.getByName("shop")),
    }[request.headers.get("step")];
    if (step) return Response.json((await step(await request.json())) ?? null);
    const body = JSON.stringify({ url: request.url, headers: Object.fromEntries(request.headers) });
    const asset = await env.RECORD_AND_SERVE.fetch("http://assets/", { method: "POST", body });
    if (asset.ok) return asset;
    return isReachable ? example.fetch(request, env) : new Response("Unavailable.", { status: 503 });
  },
};
`;

/** Served as /src/stdin.js, for cases that the example does not have. */
const LIBRARY = `
export * from "cachelet/remote";
export * from "cachelet/live";
export * from "cachelet/react";
export { createElement } from "react";
export { createRoot } from "react-dom/client";
`;

const CONTENT_TYPES = { "": "text/html", ".css": "text/css", ".js": "text/javascript" };

/** Returns the page's files by URL path. React's development build makes StrictMode mount everything twice. */
async function bundlePage(directory) {
  const { outputFiles } = await build({
    entryPoints: ["src/main.tsx", "src/style.css"],
    stdin: { contents: LIBRARY, resolveDir: directory },
    absWorkingDir: directory,
    outdir: "src",
    bundle: true,
    splitting: true,
    write: false,
    format: "esm",
    jsx: "automatic",
  });
  return new Map([
    ["/", readFileSync(join(directory, "index.html"), "utf8").replace("main.tsx", "main.js")],
    ...outputFiles.map(({ path, text }) => [path.slice(directory.length), text]),
  ]);
}

export async function startExample() {
  const directory = mkdtempSync(join(installed(), "live-example-"));
  for (const path of ["index.html", "shared.ts", "src", "worker/index.ts", "worker/demo-auth.ts"])
    cpSync(join(root, "examples/live", path), join(directory, path), { recursive: true });
  const [files, bundle, port] = await Promise.all([
    bundlePage(directory),
    bundleWorker(WORKER, { directory }),
    freePort(),
  ]);
  /** The URL and headers of everything that the browser has sent, and the file that it got. */
  const requests = [];
  async function recordAndServe(request) {
    const { url, headers } = await request.json();
    const { pathname } = new URL(url);
    const file = files.get(pathname);
    requests.push({ url, headers, file });
    return new Response(
      file,
      file ? { headers: { "content-type": CONTENT_TYPES[extname(pathname)] } } : { status: 404 },
    );
  }
  let worker;
  async function start() {
    worker = startWorker(bundle, {
      port,
      durableObjects: { CACHE: "Cache" },
      resourcePersistencePath: join(directory, "storage"),
      compatibilityFlags: ["unsafe_module"],
      bindings: { CACHELET_TOKEN: SECRET },
      serviceBindings: { RECORD_AND_SERVE: recordAndServe },
    });
    await worker.ready;
  }
  await start();
  const origin = `http://127.0.0.1:${port}`;
  return {
    origin,
    requests,
    start,
    stop: () => worker.dispose(),
    close: () => worker.dispose().finally(() => rmSync(directory, { recursive: true })),
    async step(step, argument = null) {
      const response = await worker.dispatchFetch(origin, {
        method: "POST",
        headers: { step },
        body: JSON.stringify(argument),
      });
      const text = await response.text();
      assert.ok(response.ok, text);
      return JSON.parse(text);
    },
  };
}
