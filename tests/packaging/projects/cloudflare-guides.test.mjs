// Follows the Cloudflare guides in empty folders: getting started, its first Vitest test, Previews and the Vite plugin.
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { parseExamples } from "../doc-examples.mjs";
import { readManual } from "../manual.mjs";
import { write } from "./open-next-site.mjs";
import { served, shell, tarball } from "./projects.test.mjs";

/** The guides install the latest releases. These are the ones that the examples lock. */
const VERSIONS = JSON.parse(readFileSync("tests/packaging/example-dependencies/package.json", "utf8")).dependencies;
const NPM_INSTALL = "npm install --no-audit --no-fund --prefer-offline";
const ADDRESS = "--host 127.0.0.1 --port $CACHELET_PORT --strictPort";

/** @param {string} name */
function guide(name) {
  const text = readManual(`docs/${name}.md`);
  const { examples, projects } = parseExamples(text);
  return { text, projects, worker: examples[0].code, config: /^```jsonc\n([^]*?)^```/m.exec(text)?.[1] };
}

/**
 * Runs a guide's npm commands, with the packed package and fixed versions.
 * @param {string} folder
 * @param {string[]} commands
 */
async function runNpm(folder, commands) {
  const pin = (word) => {
    if (word.endsWith(".tgz")) return `"${tarball()}"`;
    return word in VERSIONS ? `${word}@${VERSIONS[word]}` : word;
  };
  for (const command of commands)
    await shell(folder, command.split(" ").map(pin).join(" ").replace("npm install", NPM_INSTALL));
}

/**
 * Creates the project of getting started, and returns its folder.
 * @param {import("node:test").TestContext} t
 */
async function gettingStarted(t) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-guide-")));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const { text, worker, config } = guide("getting-started");
  await runNpm(folder, text.match(/^npm .*/gm));
  write(folder, { "wrangler.jsonc": config, "src/worker.ts": worker });
  return folder;
}

/** @param {string} folder */
async function assertFirstTestPasses(folder) {
  const output = stripVTControlCharacters(await shell(folder, "npx --no-install vitest run"));
  assert.match(output, /Tests\s+1 passed \(1\)/);
}

/** @param {number} port */
async function assertSignsIn(port) {
  const signIn = await fetch(`http://127.0.0.1:${port}/sign-in/ada`, { method: "POST" });
  const headers = { cookie: signIn.headers.get("set-cookie").split(";")[0] };
  assert.equal(await (await fetch(`http://127.0.0.1:${port}/`, { headers })).text(), "Hello, ada\n");
}

const { vitest } = guide("testing").projects;

test("getting started", async (t) => {
  const folder = await gettingStarted(t);

  await t.test("runs in wrangler dev", () =>
    served(folder, "wrangler dev --ip 127.0.0.1 --port $CACHELET_PORT --inspector-port 0", assertSignsIn),
  );

  await t.test("Wrangler accepts each guide's configuration, whose Previews have every binding", async () => {
    for (const name of ["getting-started", "cloudflare", "upstash"]) {
      const { config } = guide(name);
      const { previews, durable_objects } = JSON.parse(config);
      assert.deepEqual(previews, { durable_objects }, name);
      write(folder, { "checked.jsonc": config });
      assert.doesNotMatch(
        await shell(folder, "npx --no-install wrangler deploy --dry-run -c checked.jsonc"),
        /WARNING/,
      );
    }
  });

  await t.test("passes the first test of testing.md", async () => {
    await runNpm(folder, vitest.commands);
    write(folder, vitest.files);
    await assertFirstTestPasses(folder);
  });

  await t.test("moves to the Vite plugin as cloudflare.md describes", async () => {
    const { vite } = guide("cloudflare").projects;
    await runNpm(folder, vite.commands);
    rmSync(join(folder, "wrangler.jsonc"));
    const worker = guide("getting-started").worker.replaceAll("c.env.CACHE", "exports.Cache");
    write(folder, {
      ...vite.files,
      "src/worker.ts": `import { exports } from "cloudflare:workers";\n${worker}`,
      "vitest.config.mts": vitest.files["vitest.config.mts"].replace(/wrangler: \{.*?\}/, "config: true"),
    });
    await served(folder, `vite dev ${ADDRESS}`, assertSignsIn);
    assert.match(await shell(folder, "npx --no-install cf deploy --dry-run"), /Total Upload/);
    await served(folder, `vite preview ${ADDRESS}`, assertSignsIn);
    await assertFirstTestPasses(folder);
  });
});

test("the first test passes in vitest-pool-workers, with Vitest 4 and an older date", async (t) => {
  const folder = await gettingStarted(t);
  const name = "@cloudflare/vitest-pool-workers";
  await runNpm(folder, [`npm install --save-dev vitest@4.1.12 ${name}@0.23.0`]);
  const [, date] = /an older date, such as ([\d-]+)/.exec(guide("testing").text);
  write(folder, {
    ...vitest.files,
    "vitest.config.mts": vitest.files["vitest.config.mts"].replace("@cloudflare/vitest-plugin", name),
    "wrangler.jsonc": guide("getting-started").config.replace(/\d{4}-\d\d-\d\d/, date),
  });
  await assertFirstTestPasses(folder);
});
