// Opens the IndexedDB and OPFS stores of earlier releases (tests/released) in Chromium, and runs their browser programs.
// needs: chromium
import { join } from "node:path";
import { after } from "node:test";
import { browser, callInPage } from "../js/released/browser.mjs";
import { check } from "../js/released/check.mjs";
import { RELEASES, STORE_SETS } from "../js/released/releases.mjs";
import { fixture, helper, readJson } from "../js/released/workspace.mjs";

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
