// The playground in the packed package shares the package's engine. The one in a checkout is complete, for static hosts.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { filesBelow, root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { enginesIn } from "../support/downloads.mjs";

const packed = join(installed(), "node_modules/cachelet");
const engine = readFileSync(join(packed, "dist/wasm/cachelet.wasm"));

/** @param {string} page */
const engineNamedBy = (page) => /href="(cachelet-\w+\.wasm)"/.exec(page)[1];

test("the package contains the full engine once as a file and once embedded", () => {
  const engines = enginesIn(filesBelow(packed).map((file) => readFileSync(join(packed, file))));
  assert.deepEqual(
    engines.filter((kind) => kind.endsWith("full")),
    ["embedded full", "file full"],
  );
});

test("the site of a checkout contains the engine that its page names", () => {
  const site = join(root, "dist/site");
  assert.ok(engine.equals(readFileSync(join(site, engineNamedBy(readFileSync(join(site, "index.html"), "utf8"))))));
});

test("the packed server serves the playground's engine, but not under the name of another version", async (t) => {
  const load = (file) => import(pathToFileURL(join(packed, "dist", file)).href);
  const [{ openSync }, { serve }] = await Promise.all([load("platform/node.js"), load("server/index.js")]);
  const db = openSync();
  const server = await serve(db, { port: "none", httpPort: "any" });
  t.after(() => server.close().then(() => db.close()));
  const base = `http://127.0.0.1:${server.http[0].port}/console/`;

  const name = engineNamedBy(await (await fetch(base)).text());
  const response = await fetch(base + name);
  assert.equal(response.headers.get("content-type"), "application/wasm");
  assert.equal(response.headers.get("cache-control"), "no-cache");
  assert.ok(engine.equals(Buffer.from(await response.arrayBuffer())));
  for (const path of ["cachelet-00000000.wasm", `missing/${name}`])
    assert.equal((await fetch(base + path)).status, 404);
});
