// Wrote the kinds of store that are new in this release. See ../README.md.
import { writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { browser, callInPage } from "../../../js/released/browser.mjs";
import { withWorker } from "../../../js/released/runtimes.mjs";
import { emptyDirectory, fixture, load } from "../../../js/released/workspace.mjs";
import { output } from "./reuse.mjs";

const scenario = (name) => fixture("d66b8d7/scenarios", `${name}.mjs`);
const save = (name, value) =>
  writeFileSync(output(`stores/${name}.json.br`), brotliCompressSync(JSON.stringify(value)));
const createInWorker = (name) => withWorker(scenario(name), {}, (request) => request("/create", {}));

try {
  const { expectedContents } = await load(scenario("values"));
  const files = await load(scenario("values-files"));
  save("maxstorage", {
    contents: await expectedContents(),
    files: await files.create(emptyDirectory()),
    object: await createInWorker("values-object"),
    opfs: await callInPage(scenario("values-opfs"), "create"),
  });
  save("full-pack", await files.createFullPack(emptyDirectory()));
  for (const name of ["witness", "open-next"]) save(name, await createInWorker(name));

  const { withScopedServer } = await load(scenario("scoped-server"));
  save("offline", await withScopedServer((server) => callInPage(scenario("offline"), "create", server)));
  save("session", await callInPage(scenario("session"), "create"));
} finally {
  await browser.close();
}
