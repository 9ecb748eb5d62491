// Opens the IndexedDB and OPFS stores of earlier releases (tests/released) in Chromium, and runs their browser programs.
// needs: chromium
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { browser, callInPage } from "../js/released/browser.mjs";
import { check } from "../js/released/check.mjs";
import { RELEASES, STORE_SETS } from "../js/released/releases.mjs";
import { fixture, helper, load, readCompressed, readJson } from "../js/released/workspace.mjs";

after(() => browser.close());

for (const { name, directory, isSynchronous, expected } of STORE_SETS) {
  for (const kind of isSynchronous ? ["opfs"] : ["indexeddb", "opfs"]) {
    check(`${name}: ${kind}`, () =>
      callInPage(helper("stores-in-browser.mjs"), kind, { dump: readJson(join(directory, `${kind}.json`)), expected }),
    );
  }
}

for (const release of RELEASES) {
  check(`${release}: in Chromium`, () =>
    callInPage(
      fixture(release, "programs/browser.ts"),
      readJson(fixture(release, "programs/replies.json")),
      "/cachelet.wasm",
    ),
  );
}

check("05911d7: an IndexedDB store that is deleted while open", () => callInPage(helper("deleted-store.mjs")));

const scenario = (name) => fixture("d66b8d7/scenarios", `${name}.mjs`);
const dump = (name) => readCompressed(fixture("d66b8d7/stores", `${name}.json.br`));

check("d66b8d7: maxstorage in OPFS", () => {
  const { opfs, contents } = dump("maxstorage");
  return callInPage(scenario("values-opfs"), "verify", opfs, contents);
});

check("d66b8d7: offline values", async () => {
  const { withScopedServer } = await load(scenario("scoped-server"));
  return withScopedServer((server) => callInPage(scenario("offline"), "verify", server, dump("offline")));
});

check("d66b8d7: a signed-in session", () => callInPage(scenario("session"), "verify", dump("session")));

check("d66b8d7: its scoped client uses a current server", async () => {
  const source = brotliDecompressSync(readFileSync(fixture("builds/d66b8d7.remote.js.br"))).toString();
  const { withScopedServer } = await load(scenario("scoped-server"));
  return withScopedServer((server, db) => {
    const writer = setInterval(() => db.pipeline().incr("user:7:count").publish("news", "hello").exec(), 50);
    return callInPage(helper("scoped-page.mjs"), source, server).finally(() => clearInterval(writer));
  });
});
