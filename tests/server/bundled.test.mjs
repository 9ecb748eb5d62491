// serve() in an application that is bundled into one file.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { test } from "node:test";
import { build } from "esbuild";
import { root } from "../../scripts/shell.mjs";

test("serve() starts in a CommonJS bundle, which has no URL of its own", async () => {
  const contents = `
    import { open } from "cachelet";
    import { serve } from "cachelet/server";
    open().then(async (db) => {
      const server = await serve(db, { port: 0, httpPort: 0 });
      console.log(db.ping());
      await server.close();
    });`;
  const options = { bundle: true, platform: "node", format: "cjs", write: false, logLevel: "error" };
  const { outputFiles } = await build({ stdin: { contents, resolveDir: root }, ...options });
  const input = outputFiles[0].text;
  assert.equal(execFileSync(process.execPath, ["--input-type=commonjs"], { input, encoding: "utf8" }), "PONG\n");
});
