// Every JavaScript example of the README and of docs/, type-checked and run as its reader would: in Node, in workerd where its fence says
// `js worker`, in a page where it says `js browser` or `jsx`. And every link between pages leads somewhere.
// needs: chromium
import { strict as assert } from "node:assert";
import { spawnSync } from "node:child_process";
import {
  cpSync,
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { dirname, extname, join, normalize } from "node:path";
import { test } from "node:test";
import { build } from "esbuild";
import { Miniflare } from "miniflare";
import { filesBelow, root } from "../../js/scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";

const folder = installed();
const work = mkdtempSync(join(folder, "docs-"));
process.once("exit", () => rmSync(work, { recursive: true, force: true }));

const pages = [
  "README.md",
  "CONTRIBUTING.md",
  ...filesBelow(join(root, "docs"), (file) => file.endsWith(".md")).map((file) => `docs/${file}`),
];
/** An example that imports nothing goes on with the one before. */
const examples = pages.flatMap((page) => {
  const text = readFileSync(join(root, page), "utf8");
  let before = "";
  return [...text.matchAll(/^```js(x)?(?: (\w+))?\n(.*?)^```$/gms)].map(([, jsx, where, text], at) => {
    const code = /^import /m.test(text) ? text : before + text;
    before = code;
    const file = join(work, `${page.replace(/\W/g, "-")}-${at + 1}.${jsx ? "jsx" : "mjs"}`);
    return { name: `${page}, example ${at + 1}`, where: jsx ? "browser" : where || "node", code, file };
  });
});
for (const { file, code } of examples) writeFileSync(file, code);
cpSync(join(root, "examples/recipes"), join(work, "recipes"), { recursive: true });

/** A page without its fenced and inline code. */
const prose = (page) =>
  readFileSync(join(root, page), "utf8")
    .replace(/^ *```.*?^ *```$/gms, "")
    .replace(/`[^`\n]*`/g, (code) => code.replace(/[[\]()#]/g, ""));

/** What a page's headings are called in addresses, as GitHub makes them. */
const anchors = (page) =>
  [...prose(page).matchAll(/^#+ (.*)$/gm)].map(([, title]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- _]/gu, "")
      .replaceAll(" ", "-"),
  );

test("links between pages lead to a file, and to a heading of it", () => {
  const links = pages.flatMap((page) =>
    [...prose(page).matchAll(/\]\((?!\w+:)([^)#]*)#?([^)]*)\)/g)].map(([, to, heading]) => ({
      page,
      to: to ? join(dirname(page), to) : page,
      heading,
    })),
  );
  assert.ok(links.length > 20);
  const broken = links.filter(
    ({ to, heading }) => !existsSync(join(root, to)) || (heading && !anchors(to).includes(heading)),
  );
  assert.deepEqual(broken, []);
});

test("the examples fit the types", () => {
  assert.ok(examples.length > 5);
  const ways = { node: [], worker: ["workerd"], browser: ["browser"] };
  for (const [where, conditions] of Object.entries(ways)) {
    const files = examples.filter((example) => example.where === where).map(({ file }) => file);
    if (files.length === 0) continue;
    const lib = ["ES2022", "ESNext.Disposable", "DOM", "DOM.Iterable", "DOM.AsyncIterable"];
    const compilerOptions = {
      noEmit: true,
      allowJs: true,
      checkJs: true,
      target: "ES2022",
      lib,
      types: where === "node" ? ["node"] : [],
      jsx: "react-jsx",
      typeRoots: [join(root, "node_modules/@types")],
      module: "ESNext",
      moduleResolution: "Bundler",
      customConditions: conditions,
      skipLibCheck: true,
      strict: false,
    };
    writeFileSync(join(work, "tsconfig.json"), JSON.stringify({ compilerOptions, files }));
    const { status, stdout } = spawnSync(
      process.execPath,
      [join(root, "node_modules/typescript/bin/tsc"), "--project", work],
      { encoding: "utf8" },
    );
    assert.equal(status, 0, stdout);
  }
});

const runners = {
  node({ file }) {
    const cwd = mkdtempSync(join(work, "run-"));
    const { status, stdout, stderr } = spawnSync(process.execPath, [file], { cwd, encoding: "utf8", timeout: 60_000 });
    assert.equal(status, 0, stdout + stderr);
  },
  async worker({ file, code }) {
    const { outputFiles } = await build({
      entryPoints: [file],
      bundle: true,
      write: false,
      format: "esm",
      target: "es2022",
      conditions: ["workerd"],
      external: ["*.wasm", "cloudflare:*"],
      logLevel: "error",
    });
    const classes = [...code.matchAll(/^export class (\w+)/gm)].map(([, name]) => name);
    const miniflare = new Miniflare({
      compatibilityDate: "2026-04-01",
      modules: [
        { type: "ESModule", path: "platform/worker.mjs", contents: outputFiles[0].text },
        {
          type: "CompiledWasm",
          path: "wasm/cachelet.wasm",
          contents: readFileSync(join(folder, "node_modules/cachelet/dist/wasm/cachelet.wasm")),
        },
      ],
      modulesRoot: "/",
      kvNamespaces: ["KV"],
      bindings: { TOKEN: "secret" },
      durableObjects: Object.fromEntries(classes.map((className) => ["CACHE", { className, useSQLite: true }])),
    });
    try {
      const response = await miniflare.dispatchFetch("http://worker/", {
        headers: { authorization: "Bearer secret" },
        ...(code.includes("restHandler") ? { method: "POST", body: '["PING"]' } : {}),
      });
      assert.ok(response.ok, `${response.status} ${await response.text()}`);
    } finally {
      await miniflare.dispose();
    }
  },
  async browser({ file: source }) {
    const file = source.replace(/\.jsx$/, ".js");
    // As a bundler makes it, but for what finds the engine beside itself.
    const apart = {
      name: "apart",
      setup: (build) =>
        build.onResolve({ filter: /^cachelet(?:\/tabs|\/storage\/.*)?$/ }, ({ path }) => ({ path, external: true })),
    };
    if (file !== source)
      await build({
        entryPoints: [source],
        bundle: true,
        outfile: file,
        format: "esm",
        target: "es2022",
        jsx: "automatic",
        conditions: ["browser"],
        plugins: [apart],
        logLevel: "error",
      });
    const site = join(folder, "node_modules/cachelet");
    const { exports } = JSON.parse(readFileSync(join(site, "package.json"), "utf8"));
    const imports = { cachelet: exports["."].browser.default, "cachelet/tabs": exports["./tabs"].default };
    for (const store of ["indexeddb", "opfs", "memory"])
      imports[`cachelet/storage/${store}`] = exports["./storage/*"].default.replace("*", store);
    for (const name of Object.keys(imports)) imports[name] = imports[name].slice(1);
    const page = `<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><script type="importmap">${JSON.stringify({ imports })}</script>
<script type="module">import("/example.mjs").then(() => (document.title = "done"), (error) => (document.title = error.stack));</script>`;
    const types = { ".js": "text/javascript", ".wasm": "application/wasm" };
    const server = createServer((request, response) => {
      const path = normalize(new URL(request.url, "http://localhost").pathname);
      const from = path === "/example.mjs" ? file : join(site, path);
      if (path === "/") return response.writeHead(200, { "content-type": "text/html" }).end(page);
      if (!existsSync(from) || !statSync(from).isFile()) return response.writeHead(404).end();
      response.writeHead(200, { "content-type": types[extname(from)] ?? "text/javascript" });
      createReadStream(from).pipe(response);
    });
    await new Promise((done) => server.listen(0, "127.0.0.1", done));
    const browser = await launch();
    try {
      const tab = await browser.newPage();
      await tab.goto(`http://127.0.0.1:${server.address().port}/`);
      await tab.waitForFunction(() => document.title !== "");
      assert.equal(await tab.title(), "done");
    } finally {
      await browser.close();
      server.closeAllConnections();
      server.close();
    }
  },
};
mkdirSync(work, { recursive: true });
for (const example of examples) test(`${example.name} runs`, () => runners[example.where](example));
