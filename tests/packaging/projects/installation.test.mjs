// Installs the package outside the checkout in each documented way, and runs the README's examples there.
// The Git URL test compiles both engines from HEAD, so it takes several minutes and ignores uncommitted changes.
// needs: chromium
import assert from "node:assert/strict";
import { cpSync, existsSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { root } from "../../../scripts/shell.mjs";
import { freePort } from "../../js/ports.mjs";
import { parseExamples } from "../doc-examples.mjs";
import { deno, runExample } from "../doc-runners.mjs";
import { install, served, shell, tarball } from "./projects.test.mjs";

const BUILD_TIMEOUT_MS = 30 * 60_000;
const { version, peerDependencies, devDependencies } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
const PEERS = Object.keys(peerDependencies);
const PING = 'import { open } from "cachelet";\nconsole.log((await open()).ping());\n';
const PNPM =
  "npx --yes pnpm@10.34.11 --config.hoist=false --config.strict-peer-dependencies=true --config.update-notifier=false";

/** Creates a project that is deleted after the test. */
function project(t, files = {}, manifest = {}) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-project-")));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  writeFileSync(join(folder, "package.json"), JSON.stringify({ type: "module", ...manifest }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

async function followReadme(folder) {
  const { examples } = parseExamples(readFileSync(join(folder, "node_modules/cachelet/README.md"), "utf8"));
  assert.ok(examples.length > 0);
  for (const example of examples) await runExample(example, mkdtempSync(join(folder, "example-")));

  const cachelet = (args) => shell(folder, `npx --no-install cachelet ${args}`);
  assert.ok((await cachelet("--version")).includes(version));
  const port = await freePort();
  await served(folder, `cachelet serve --port ${port} --http-port $CACHELET_PORT`, async (httpPort) => {
    const playground = await fetch(`http://127.0.0.1:${httpPort}/`, { headers: { accept: "text/html" } });
    assert.match(await playground.text(), /<title>.*Cachelet/);
    assert.match(await cachelet(`cli -p ${port} set greeting hello`), /^OK$/m);
    assert.equal(/^cachelet_version:(\S+)/m.exec(await cachelet(`cli -p ${port} info server`))?.[1], version);
  });
}

test("the README's examples run from the tarball", async (t) => {
  const folder = project(t);
  await install(folder);
  assert.deepEqual(
    PEERS.filter((name) => existsSync(join(folder, "node_modules", name))),
    [],
  );
  await followReadme(folder);
});

test("the README's examples run from a Git URL", async (t) => {
  const folder = project(t);
  await shell(
    folder,
    `npm install --no-audit --no-fund --prefer-offline "git+${pathToFileURL(root)}"`,
    "",
    BUILD_TIMEOUT_MS,
  );
  await followReadme(folder);
});

for (const peerVersion of ["1.0.0", "99.0.0", "0.0.0-experimental-1"]) {
  test(`npm and pnpm install it beside version ${peerVersion} of every peer`, async (t) => {
    const dependencies = {};
    for (const name of PEERS) {
      const stub = project(t, {}, { name, version: peerVersion });
      await shell(stub, "npm pack");
      dependencies[name] = `file:${join(stub, `${name}-${peerVersion}.tgz`)}`;
    }
    for (const manager of ["npm --no-audit --no-fund", `${PNPM} --store-dir=store`]) {
      const folder = project(t, { "main.js": PING }, { dependencies });
      await shell(folder, `${manager} add "${tarball()}"`);
      assert.equal(await shell(folder, "node main.js"), "PONG\n");
    }
  });
}

test("npm installs it beside React 17", async (t) => {
  const folder = project(t, { "main.js": PING });
  await install(folder, { react: "17.0.2" });
  assert.equal(await shell(folder, "node main.js"), "PONG\n");
});

test("entry points find their peers in pnpm's strict layout", async (t) => {
  const imports = ["hono", "ioredis", "node-redis", "react"].map((name) => `import "cachelet/${name}";\n`).join("");
  const dependencies = Object.fromEntries(PEERS.map((name) => [name, devDependencies[name]]));
  const folder = project(t, { "main.js": imports + PING }, { dependencies });
  // As in a workspace, the package is stored where it cannot reach the project's own node_modules.
  await shell(folder, `${PNPM} add --store-dir=store --virtual-store-dir="${project(t)}/packages" "${tarball()}"`);
  assert.equal(await shell(folder, "node main.js"), "PONG\n");
});

test("Deno checks and runs a tarball that npm installed, and npm repairs it after deno install", async (t) => {
  const folder = project(t, { "deno.json": "{}", "main.ts": `${PING}// @ts-expect-error\nopen.missing;\n` });
  const run = () => shell(folder, `"${deno}" run --quiet --check --allow-read=node_modules main.ts`);
  await install(folder);
  assert.equal(await run(), "PONG\n");
  await shell(folder, `"${deno}" install`);
  await shell(folder, "npm install --no-audit --no-fund");
  assert.equal(await run(), "PONG\n");
});

test("npm publish --dry-run has no warnings about the package", async () => {
  const output = await shell(root, "npm publish --dry-run --ignore-scripts --offline");
  assert.doesNotMatch(output, /^npm (?:warn|error) (?!.*logged in)/m);
});

test("a dry run in a new checkout still installs the build's dependencies", async (t) => {
  const folder = project(
    t,
    { "prepack.js": 'await (await import("./scripts/npm.mjs")).dependencies();\nawait import("fflate");\n' },
    {
      name: "checkout",
      version,
      scripts: { prepack: "node prepack.js" },
      devDependencies: { fflate: devDependencies.fflate },
    },
  );
  cpSync(join(root, "scripts"), join(folder, "scripts"), { recursive: true });
  await shell(folder, "npm install --package-lock-only --no-audit --no-fund && npm pack --dry-run");
});
