// The kinds of project that users add the package to. Each is installed and built with its published tools, and must
// get a reply from the database.
//
// `packages` are installed beside cachelet, `files` are written, and `build` is run. Then `run` must print "PONG 1", or
// a page must show it as its title. That page is in the folder `site`, or is served by the command `serve` on the port
// CACHELET_PORT. Alternatively, `check` tests the project in its own way. `downloads` lists the engines that the page
// must download, and `emits` those that `site` must contain. `buildEnv` sets variables for `build`.
// If the set-up cannot work, `fails` matches the error that must explain why.
import { adapterProjects } from "./adapters.mjs";
import { bundlerProjects } from "./bundlers.mjs";
import * as nextCache from "./next-cache.mjs";
import * as testRunners from "./test-runners.mjs";

const dev = { serve: "vite --host 127.0.0.1 --strictPort --port $CACHELET_PORT" };

/** @type {Record<string, object>} */
export const kinds = {
  ...bundlerProjects,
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
  "drivers in jest 30": testRunners.jest("30.5.2", "6.3.0"),
  "drivers in jest 29": testRunners.jest("29.7.0", "5.1.6"),
  "drivers in vitest 4": testRunners.vitest("4.1.12", "6.4.1", "6.3.0"),
  "drivers in vitest 3": testRunners.vitest("3.0.1", "6.4.1", "5.1.6"),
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
  "hono 4": {
    packages: { hono: "4.13.29" },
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
  "typescript 5 with require()": {
    packages: { typescript: "5.9.3", "@types/node": "26.6.13" },
    files: {
      "package.json": { type: "commonjs" },
      "main.ts": `import { openSync } from "cachelet";
import { files } from "cachelet/storage/files";
const db = openSync({ storage: files("data") });
db.set("a", 1);
console.log(db.ping() + " " + db.get("a"));
`,
    },
    build: "tsc main.ts --strict --target es2022 --module node16",
    run: "node main.js",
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
    packages: { vite: "7.3.8", "@cloudflare/vite-plugin": "1.72.0", wrangler: "4.173.1" },
    files: {
      "vite.config.js":
        'import { cloudflare } from "@cloudflare/vite-plugin";\nexport default { plugins: [cloudflare({ inspectorPort: false })] };\n',
      "wrangler.jsonc": { name: "cache", main: "worker.js", compatibility_date: "2026-11-01" },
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
