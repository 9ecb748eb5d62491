// require("cachelet") in Node provides the same databases, stores, servers and error classes as import.
import { strict as assert } from "node:assert";
import { mkdtempSync, rmSync } from "node:fs";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { installed } from "../js/package.mjs";

const folder = installed();
const require = createRequire(pathToFileURL(join(folder, "program.cjs")));
const modules = await import(pathToFileURL(require.resolve("cachelet").replace(/dist[\\/]cjs[\\/]/, "dist/")));

test("require and import give the same error classes", async () => {
  const required = require("cachelet");
  for (const name of ["ReplyError", "ClosedError", "EngineLostError", "StorageError", "StorageTakenError"])
    assert.equal(required[name], modules[name], name);
  const db = required.openSync();
  db.set("a", "text");
  assert.throws(() => db.incr("a"), modules.ReplyError);
});

test("both export the same names", () => {
  assert.deepEqual(Object.keys(require("cachelet")).sort(), Object.keys(modules).sort());
});

test("a database from require() can use file storage and be served", async () => {
  const { open } = require("cachelet");
  const { files } = require("cachelet/storage/files");
  const { serve } = require("cachelet/server");
  const data = mkdtempSync(join(tmpdir(), "cachelet-required-"));
  try {
    const db = await open({ storage: files(data) });
    db.set("a", 1);
    const server = await serve(db, { port: 0, httpPort: 0 });
    assert.ok(server.resp[0].port > 0);
    await server.close();
    await db.close();
    const again = await open({ storage: files(data) });
    assert.equal(again.get("a"), "1");
    await again.close();
  } finally {
    rmSync(data, { recursive: true });
  }
});

test("the embedded engine also works with require()", async () => {
  for (const inline of [
    require("cachelet/inline"),
    await import(pathToFileURL(join(folder, "node_modules/cachelet/dist/inline.js"))),
  ]) {
    const db = inline.openSync();
    db.set("a", "1");
    assert.equal((await inline.open()).ping(), "PONG");
    assert.equal(db.get("a"), "1");
  }
});
