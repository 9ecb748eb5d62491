// Wrote the stores of scenarios/, and those of d66b8d7's scenarios except for format 7. See ../README.md.
import { rmSync, writeFileSync } from "node:fs";
import { brotliCompressSync } from "node:zlib";
import { browser, callInPage } from "../../../js/released/browser.mjs";
import { callIn, withWorker } from "../../../js/released/runtimes.mjs";
import { emptyDirectory, fixture, load } from "../../../js/released/workspace.mjs";
import { output, patch } from "./reuse.mjs";

// Maps now have undefined values, which JSON would turn into null. An entry without a value is restored correctly.
patch("../d66b8d7/scenarios/indexeddb.mjs", [
  ["[...value] }", "[...value].map((entry) => entry.filter((part) => part !== undefined)) }"],
]);

const scenario = (name) => fixture("ac7ca0e9/scenarios", `${name}.mjs`);
const earlier = (name) => fixture("d66b8d7/scenarios", `${name}.mjs`);
const save = (name, value) =>
  writeFileSync(output(`stores/${name}.json.br`), brotliCompressSync(JSON.stringify(value)));
const createInWorker = (entry) => withWorker(entry, {}, (request) => request("/create", {}));

try {
  const { expectedContents } = await load(scenario("pages"));
  const files = await load(scenario("pages-files"));
  save("pages", {
    contents: await expectedContents(),
    files: await files.create(emptyDirectory()),
    object: await createInWorker(scenario("pages-object")),
    opfs: await callInPage(scenario("pages-opfs"), "create"),
    cacheletObject: await createInWorker(scenario("paged-object")),
  });
  rmSync(output("stores/counters"), { recursive: true, force: true });
  await callIn("Node", scenario("counters"), "create", output("stores/counters"));
  for (const name of ["witness", "open-next"]) save(name, await createInWorker(earlier(name)));

  const { withScopedServer } = await load(earlier("scoped-server"));
  save("offline", await withScopedServer((server) => callInPage(earlier("offline"), "create", server)));
  save("session-values", await withScopedServer((server) => callInPage(scenario("session-values"), "create", server)));
  save("session", await callInPage(earlier("session"), "create"));
  save("lazy-session", await callInPage(scenario("lazy-session"), "create"));
} finally {
  await browser.close();
}
