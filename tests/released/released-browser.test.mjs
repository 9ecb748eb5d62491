// Opens the IndexedDB and OPFS stores of earlier releases (tests/released) in Chromium.
// needs: chromium
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { after } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { browser, callInPage } from "../js/released/browser.mjs";
import { check } from "../js/released/check.mjs";
import { STORE_SETS } from "../js/released/releases.mjs";
import { fixture, helper, load, readCompressed, readJson } from "../js/released/workspace.mjs";

const { withScopedServer } = await load(fixture("d66b8d7/scenarios/scoped-server.mjs"));

after(() => browser.close());

for (const { name, directory, isSynchronous, expected } of STORE_SETS) {
  for (const kind of isSynchronous ? ["opfs"] : ["indexeddb", "opfs"]) {
    check(`${name}: ${kind}`, () =>
      callInPage(helper("stores-in-browser.mjs"), kind, { dump: readJson(join(directory, `${kind}.json`)), expected }),
    );
  }
}

const scenario = (release, name) => fixture(release, "scenarios", `${name}.mjs`);
const dump = (release, name) => readCompressed(fixture(release, "stores", `${name}.json.br`));
check("d66b8d7: maxstorage in OPFS", () => {
  const { opfs, contents } = dump("d66b8d7", "maxstorage");
  return callInPage(scenario("d66b8d7", "values-opfs"), "verify", opfs, contents);
});

for (const release of ["ac7ca0e9", "7b237e98"]) {
  check(`${release}: pages in OPFS`, () => {
    const { opfs, contents } = dump(release, "pages");
    return callInPage(scenario("ac7ca0e9", "pages-opfs"), "verify", opfs, contents);
  });

  check(`${release}: a session that was signed in without an engine`, () =>
    callInPage(scenario("ac7ca0e9", "lazy-session"), "verify", dump(release, "lazy-session")),
  );

  check(`${release}: offline values in a session`, () =>
    withScopedServer((server) =>
      callInPage(scenario("ac7ca0e9", "session-values"), "verify", server, dump(release, "session-values")),
    ),
  );
}

for (const release of ["d66b8d7", "ac7ca0e9", "7b237e98"]) {
  check(`${release}: offline values`, () => {
    return withScopedServer((server) =>
      callInPage(scenario("d66b8d7", "offline"), "verify", server, dump(release, "offline")),
    );
  });

  check(`${release}: a signed-in session`, () =>
    callInPage(scenario("d66b8d7", "session"), "verify", dump(release, "session")),
  );
}

check("the scoped client of 7b237e98 uses a current server", () => {
  const source = brotliDecompressSync(readFileSync(fixture("builds/7b237e98.remote.js.br"))).toString();
  return withScopedServer((server, db) => {
    const writer = setInterval(() => db.pipeline().incr("user:7:count").publish("news", "hello").exec(), 50);
    return callInPage(helper("scoped-page.mjs"), source, server).finally(() => clearInterval(writer));
  });
});
