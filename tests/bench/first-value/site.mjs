// Builds a page with Vite, and serves it as a static host does: gzipped, with immutable assets.
import { execFileSync } from "node:child_process";
import { once } from "node:events";
import { cpSync, existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { extname, join } from "node:path";
import { gzipSync } from "node:zlib";
import { filesBelow, root } from "../../../scripts/shell.mjs";

const TYPES = { ".html": "text/html", ".js": "text/javascript", ".wasm": "application/wasm", "": "application/json" };
const PRODUCTS = JSON.stringify(Array.from({ length: 100 }, (_, index) => `Product ${index}`));

/** Installs the browser example's version of Vite, and returns the path of its program. */
function installVite() {
  const { vite } = JSON.parse(readFileSync(join(root, "examples/browser/package.json"), "utf8")).devDependencies;
  const folder = join(root, "target", `vite-${vite}`);
  const program = join(folder, "node_modules/vite/bin/vite.js");
  mkdirSync(folder, { recursive: true });
  if (!existsSync(program)) execFileSync("npm", ["install", "--no-audit", "--prefix", folder, `vite@${vite}`]);
  return program;
}

/** Builds `entry` in `folder` against the package in `dist`. Returns the gzipped files by path. */
export async function buildPage(folder, entry, dist = join(root, "dist")) {
  cpSync(import.meta.dirname, folder, { recursive: true });
  cpSync(dist, join(folder, "node_modules/cachelet/dist"), { recursive: true });
  cpSync(join(root, "package.json"), join(folder, "node_modules/cachelet/package.json"));
  cpSync(join(root, "node_modules/idb-keyval"), join(folder, "node_modules/idb-keyval"), { recursive: true });
  const head = `<link rel="icon" href="data:,"><script type="module" src="/${entry}"></script>`;
  writeFileSync(join(folder, "index.html"), `<!doctype html><html><head>${head}</head><body></body></html>`);
  execFileSync(process.execPath, [installVite(), "build"], { cwd: folder });
  const compress = (file) => gzipSync(readFileSync(join(folder, "dist", file)), { level: 9 });
  const files = new Map(filesBelow(join(folder, "dist")).map((file) => [`/${file}`, compress(file)]));
  return files.set("/api/products", gzipSync(PRODUCTS));
}

/** Serves the files at a new origin. `requests` collects the requested paths. */
export async function serve(files) {
  const requests = [];
  const server = createServer(({ url }, response) => {
    requests.push(url);
    if (!files.has(url)) return response.writeHead(404).end();
    response.writeHead(200, {
      "content-type": TYPES[extname(url)],
      "content-encoding": "gzip",
      "content-length": files.get(url).length,
      "cache-control": url.startsWith("/assets/") ? "max-age=31536000, immutable" : "no-cache",
    });
    response.end(files.get(url));
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return { server, requests, url: `http://127.0.0.1:${server.address().port}/index.html` };
}
