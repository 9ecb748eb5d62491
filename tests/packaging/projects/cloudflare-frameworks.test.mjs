// Builds SvelteKit and Nuxt projects from the blocks of docs/frameworks.md, and runs them with the guide's commands.
// To run one framework: node --test-name-pattern=nuxt tests/packaging/projects/cloudflare-frameworks.test.mjs
import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { filesBelow } from "../../../scripts/shell.mjs";
import { freePort } from "../../js/ports.mjs";
import { until } from "../../support/wait.mjs";
import { parseExamples } from "../doc-examples.mjs";
import { readManual } from "../manual.mjs";
import { write } from "./open-next-site.mjs";
import { install, shell } from "./projects.test.mjs";

const WRANGLER_VERSION = "4.178.0";
const WRANGLER_FLAGS = "--ip 127.0.0.1 --inspector-port 0";
const COMMAND_TIMEOUT_MS = 900_000;
const SVELTEKIT_ROUTE = "src/routes/visits/+server.js";

/**
 * @param {string} kit The version of SvelteKit.
 * @param {string} adapter The version of its Cloudflare adapter.
 */
function svelteKit(kit, adapter) {
  return {
    project: "sveltekit",
    packages: {
      "@sveltejs/adapter-cloudflare": adapter,
      "@sveltejs/kit": kit,
      "@sveltejs/vite-plugin-svelte": "7.5.0",
      svelte: "5.66.0",
      vite: "8.4.6",
    },
    files: {
      "vite.config.js": `import adapter from "@sveltejs/adapter-cloudflare";
import { sveltekit } from "@sveltejs/kit/vite";
export default { plugins: [sveltekit({ adapter: adapter() })] };`,
      "src/app.html":
        "<!doctype html><html><head>%sveltekit.head%</head><body><div>%sveltekit.body%</div></body></html>",
      "src/routes/+page.svelte": "<h1>Home</h1>",
      "static/robots.txt": "User-agent: *",
    },
    devServer: "npx vite dev --host 127.0.0.1",
  };
}

/** The parts of a new project that the guide takes for granted. */
const FRAMEWORKS = {
  // `sv create` 0.17.1 installs these versions.
  "sveltekit 2": svelteKit("2.70.4", "7.2.9"),
  "sveltekit 3": svelteKit("3.7.1", "8.0.4"),
  nuxt: {
    project: "nuxt",
    packages: { nuxt: "4.8.0" },
    files: { "app/app.vue": "<template><h1>Home</h1></template>", "public/robots.txt": "User-agent: *" },
    devServer: "npx nuxt dev --host 127.0.0.1",
  },
};

const page = readManual("docs/frameworks.md");
const { projects } = parseExamples(page);

/**
 * Starts a command of the guide, without letting npx download anything.
 * @param {string} folder
 * @param {string} command
 */
const run = (folder, command) => shell(folder, command.replace(/^npx /, "npx --no-install "), "", COMMAND_TIMEOUT_MS);

/**
 * Calls `use` while a command serves on a free port.
 * @param {string} folder
 * @param {string} command
 * @param {(get: (path: string) => Promise<string>) => Promise<void>} use
 */
async function withServer(folder, command, use) {
  const port = await freePort();
  const server = run(folder, `${command} --port ${port}`);
  /** @param {string} path */
  const request = (path) => fetch(`http://127.0.0.1:${port}${path}`);
  // Nuxt's development server responds with 503 while it starts.
  const isReady = () =>
    request("/").then(
      ({ status }) => status !== 503,
      () => false,
    );
  try {
    await Promise.race([server, until(command, isReady, { timeoutMs: 300_000, intervalMs: 500 })]);
    await use(async (path) => {
      const response = await request(path);
      const text = await response.text();
      assert.equal(response.status, 200, `${path}: ${text.slice(0, 2000)}`);
      return text;
    });
  } finally {
    server.end();
    await Promise.allSettled([server]);
  }
}

for (const [name, { project, packages, files, devServer }] of Object.entries(FRAMEWORKS)) {
  test(name, async (t) => {
    const guide = projects[project];
    const [build, serve, setPreview] = guide.commands;
    const folder = realpathSync(mkdtempSync(join(tmpdir(), `cachelet-${project}-`)));
    t.after(() => rmSync(folder, { recursive: true, force: true }));
    // Workers find each other through this directory. By default, all projects share one.
    process.env.WRANGLER_REGISTRY_PATH = join(folder, ".wrangler/registry");
    write(folder, { "package.json": { name: "site", private: true, type: "module" }, ...files, ...guide.files });
    if (name === "sveltekit 3") {
      const [, removed, added] = /In SvelteKit 3, replace `(.*?)` with `(.*?)`/.exec(page);
      write(folder, { [SVELTEKIT_ROUTE]: `${added}\n${guide.files[SVELTEKIT_ROUTE].replace(removed, "")}` });
    }
    await install(folder, { ...packages, wrangler: WRANGLER_VERSION });
    await run(folder, build);

    await t.test("the Worker serves pages and assets, and its count survives a restart", async () => {
      await withServer(folder, `${serve} ${WRANGLER_FLAGS}`, async (get) => {
        assert.match(await get("/"), /<h1>Home<\/h1>/);
        assert.equal(await get("/robots.txt"), "User-agent: *");
        for (const visits of [1, 2]) assert.deepEqual(JSON.parse(await get("/visits")), { visits });
      });
      let restart = serve;
      if (setPreview) {
        await run(folder, setPreview);
        // Wrangler refuses a second --port.
        const { scripts } = JSON.parse(readFileSync(join(folder, "package.json"), "utf8"));
        restart = `npx ${scripts.preview.replace(/ --port \d+/, "")}`;
      }
      await withServer(folder, `${restart} ${WRANGLER_FLAGS}`, async (get) => {
        assert.deepEqual(JSON.parse(await get("/visits")), { visits: 3 });
      });
    });

    await t.test("a deployment exports the class, and has one copy of the engine", async () => {
      await run(folder, `${serve.replace("wrangler dev", "wrangler deploy")} --dry-run --outdir .upload`);
      assert.match(readFileSync(join(folder, ".upload/worker.js"), "utf8"), /^export {\s+Cache,/m);
      assert.equal(filesBelow(join(folder, ".upload")).filter((file) => file.endsWith(".wasm")).length, 1);
    });

    await t.test("the development server reaches a class in a second Worker", async () => {
      const config = JSON.parse(guide.files["wrangler.jsonc"].replace(/^\/\/.*/, ""));
      delete config.exports;
      Object.assign(config.durable_objects.bindings[0], JSON.parse(`{${/add `(.*?)` to the binding/.exec(page)[1]}}`));
      write(folder, { "wrangler.jsonc": config, ...projects["second-worker"].files });
      await withServer(folder, `npx wrangler dev -c cache/wrangler.jsonc ${WRANGLER_FLAGS}`, () =>
        withServer(folder, devServer, async (get) => {
          for (const visits of [1, 2]) assert.deepEqual(JSON.parse(await get("/visits")), { visits });
        }),
      );
    });

    // Errors reach a development server without the properties that they have in a Worker.
    if (name !== "sveltekit 2") return;
    await t.test("a write through a binding to the wrong class says that no command ran", async () => {
      // The Worker that was killed above is still registered.
      rmSync(join(folder, ".wrangler/registry"), { recursive: true, force: true });
      const route = guide.files[SVELTEKIT_ROUTE];
      write(folder, {
        "wrangler.jsonc": readFileSync(join(folder, "wrangler.jsonc"), "utf8").replace('"Cache"', '"Missing"'),
        [SVELTEKIT_ROUTE]: route.replace('.incr("visits")', "$&.catch(String)"),
      });
      await withServer(folder, `npx wrangler dev -c cache/wrangler.jsonc ${WRANGLER_FLAGS}`, () =>
        withServer(folder, devServer, async (get) => {
          assert.match(JSON.parse(await get("/visits")).visits, /^Error: .* named "Missing"\. No command ran$/);
        }),
      );
    });
  });
}
