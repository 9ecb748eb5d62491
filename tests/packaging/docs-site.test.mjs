// Builds the documentation site, and uses it in Chromium under a subpath. The first run installs the site's tools.
// needs: chromium
import assert from "node:assert/strict";
import { globSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { readFile } from "node:fs/promises";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { basename, extname, join } from "node:path";
import { after, test } from "node:test";
import { CHARTS, withCharts } from "../../scripts/docs/charts.mjs";
import { assertLinks } from "../../scripts/docs/links.mjs";
import { parseTables, parseTranscripts } from "../../scripts/docs/markdown.mjs";
import { navigation } from "../../scripts/docs/pages.mjs";
import { buildSite, normalizeBase } from "../../scripts/docs/site.mjs";
import { importTool } from "../../scripts/docs/tools.mjs";
import { root } from "../../scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { until } from "../support/wait.mjs";

const BASE = "/cachelet/";
const TYPES = { ".html": "text/html", ".js": "text/javascript", ".css": "text/css", ".wasm": "application/wasm" };
const PLAYGROUND = join(root, "dist/site");
/** In pixels, in a window that is 1,280 px wide. A command group that outgrows this needs more than one page. */
const MAX_API_PAGE_HEIGHT = 25_000;

const work = mkdtempSync(join(tmpdir(), "cachelet-docs-"));
process.once("exit", () => rmSync(work, { recursive: true, force: true }));
const out = join(work, "site");
await buildSite({ base: BASE, out });

const server = createServer(async (request, response) => {
  const path = new URL(request.url, "http://host").pathname.replace(/\/$/, "/index.html");
  const body = path.startsWith(BASE) && (await readFile(join(out, path.slice(BASE.length))).catch(() => false));
  if (!body) return response.writeHead(404).end();
  response.writeHead(200, { "content-type": TYPES[extname(path)] ?? "application/octet-stream" }).end(body);
});
await new Promise((done) => server.listen(0, "127.0.0.1", done));
const site = `http://127.0.0.1:${server.address().port}${BASE}`;
const browser = await launch();
after(async () => {
  await browser.close();
  server.closeAllConnections();
  server.close();
});

/** @param {string} name */
const readGuide = (name) => readFileSync(join(root, "docs", name), "utf8").replaceAll("\r\n", "\n");
const guides = readdirSync(join(root, "docs")).filter((name) => name.endsWith(".md"));
/** @param {string} name */
const pathOf = (name) => `docs/${name.replace(/\.md$/, ".html")}`;

/** The sections of docs/commands.md, with the site's page and the methods for each. */
const commandGroups = parseTables(readGuide("commands.md"))
  .filter(({ columns }) => columns[1] === "Method")
  .map(({ heading, rows }) => ({
    path: `api/commands/${heading.toLowerCase().replace("/", "").replace(" ", "-")}.html`,
    methods: rows.flatMap(([, method]) => /`(\w+)`/.exec(method)?.[1] ?? []),
  }));
assert.ok(commandGroups.length > 0);

/**
 * A test in a new profile. It fails on a console error, a failed request or a request outside the site.
 * @param {string} name
 * @param {(page: import("playwright-core").Page, requests: string[]) => Promise<void>} body
 */
function pageTest(name, body, width = 1280) {
  test(name, async (t) => {
    const context = await browser.newContext({ viewport: { width, height: 800 } });
    t.after(() => context.close());
    const problems = [];
    const requests = [];
    context.on("console", (message) => message.type() === "error" && problems.push(message.text()));
    context.on("weberror", (error) => problems.push(error.error().stack));
    context.on("request", (request) => requests.push(request.url()));
    context.on("response", (response) => response.status() >= 400 && problems.push(response.url()));
    // Leaving a page aborts its requests.
    context.on(
      "requestfailed",
      (request) => /ABORTED/.test(request.failure().errorText) || problems.push(request.url()),
    );
    await body(await context.newPage(), requests);
    assert.deepEqual([...problems, ...requests.filter((url) => url.startsWith("http") && !url.startsWith(site))], []);
  });
}

/** Opens a page of the manual, and waits until it is interactive. */
async function visit(page, path) {
  await page.goto(site + path);
  await page.waitForFunction(() => document.querySelector("#app").__vue_app__);
}

/** Enters a command in a page or frame of the playground, and waits for the reply. */
async function enter(playground, command, reply) {
  await playground.locator("#line").fill(command);
  await playground.locator("#line").press("Enter");
  await playground.locator("#log", { hasText: reply }).waitFor();
}

pageTest("the front page leads to the guides, whose navigation has every page", async (page) => {
  await visit(page, "");
  await page.locator(".VPHero").getByRole("link", { name: "Get started" }).click();
  await page.waitForURL(`${site}docs/getting-started.html`);
  await page.locator(".VPSidebar a[href$='/persistence.html']").click();
  await page.getByRole("heading", { level: 1, name: "Persistence" }).waitFor();
  const links = await page.locator(".VPSidebar a").evaluateAll((all) => all.map(({ href }) => href));
  for (const name of guides) assert.ok(links.includes(site + pathOf(name)), name);
  await page.locator(".VPNavBarMenu").getByRole("link", { name: "Playground" }).click();
  await page.locator("#course a").first().waitFor();
  await page.locator("#more").getByRole("link", { name: "Docs" }).click();
  await page.locator(".VPHero").waitFor();
});

pageTest("search finds guides and declarations", async (page) => {
  await visit(page, "");
  for (const [query, path] of [
    ["quorum", "docs/replication.html"],
    ["zrangestore", "api/commands/sorted-set.html"],
    ["createCache", "api/cachelet/cache/functions/createCache.html"],
  ]) {
    await page.getByRole("button", { name: "Search" }).click();
    await page.locator("#localsearch-input").fill(query);
    await page.locator(`.VPLocalSearchBox a[href*="${path}"]`).first().click();
    await page.waitForURL((url) => url.pathname === BASE + path);
  }
});

pageTest("the API reference has a client's members, and links to its commands", async (page) => {
  await visit(page, "api/");
  await page.locator("main tr", { hasText: "cachelet/cache" }).getByText("createCache").waitFor();
  await page.locator("main").getByRole("link", { name: "cachelet", exact: true }).click();
  await page.locator("main td:first-child").getByRole("link", { name: "Cachelet", exact: true }).click();
  await page.locator("h3#pipeline").waitFor();
  await page.locator("p", { hasText: "methods for Redis commands" }).getByRole("link").click();
  await page.locator("main").getByRole("link", { name: "hset", exact: true }).click();
  await page.locator("h2#hset").waitFor();
  await visit(page, "api/cachelet/classes/ReplyError.html");
  await visit(page, "api/cachelet/durable-object/classes/CacheletObject.html");
  assert.equal(await page.title(), "CacheletObject | Cachelet");
  assert.doesNotMatch(await page.locator("main").innerText(), /FIELD_TYPES|NextCacheObject\.ctx/);
});

/** Returns the declaration files of a target in `exports`, for all runtimes. Those for `require` are copies of them. */
function declarationsOf(target) {
  if (typeof target === "string") return target.endsWith(".d.ts") ? globSync(target, { cwd: root }) : [];
  return Object.entries(target ?? {}).flatMap(([key, inner]) => (key === "require" ? [] : declarationsOf(inner)));
}

test("every exported name and type has a page in the API reference", async () => {
  const { TypeScript } = await importTool("typedoc");
  const { exports } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const files = declarationsOf(exports).map((file) => join(root, file));
  const program = TypeScript.createProgram(files, { noLib: true, types: [] });
  const checker = program.getTypeChecker();
  // A driver also exports the names of its library, whose own manual describes them.
  const isForeign = ({ declarations }) => program.isSourceFileFromExternalLibrary(declarations[0].getSourceFile());
  const pages = new Set(globSync("api/**/*.html", { cwd: out }).map((file) => basename(file, ".html")));
  for (const file of files) {
    const symbols = checker.getExportsOfModule(checker.getSymbolAtLocation(program.getSourceFile(file)));
    assert.ok(symbols.length > 0, file);
    const missing = symbols.filter((symbol) => !pages.has(symbol.name) && !isForeign(symbol)).map(({ name }) => name);
    assert.deepEqual(missing, [], `The site has no page for these exports of ${file}`);
  }
});

/** Returns the code blocks, option rows and text below each method's heading in a command group's page. */
function readMethods(page) {
  return page.locator("main h2").evaluateAll((headings) =>
    headings.map((heading) => {
      const section = document.createElement("div");
      for (let next = heading.nextElementSibling; next && next.tagName !== "H2"; next = next.nextElementSibling)
        section.append(next.cloneNode(true));
      return {
        id: heading.id,
        blocks: [...section.querySelectorAll("pre")].map(({ textContent }) => textContent.replace(/\s+/g, " ")),
        options: [...section.querySelectorAll("tbody tr")].map(({ cells }) => [...cells].map((td) => td.textContent)),
        text: section.textContent,
      };
    }),
  );
}

pageTest("every command method has typed signatures and an example on its group's page", async (page) => {
  for (const { path, methods } of commandGroups) {
    await visit(page, path);
    const sections = await readMethods(page);
    assert.deepEqual(sections.map(({ id }) => id).sort(), methods.map((name) => name.toLowerCase()).sort(), path);
    for (const name of methods) {
      const { blocks, options } = sections.find(({ id }) => id === name.toLowerCase());
      const [signatures, example] = blocks;
      assert.match(signatures, new RegExp(`function ${name}\\((?:\\)| ?[.\\w]+\\??: ).*: .+;`));
      assert.equal(options.length > 0, /\wOptions\b/.test(signatures), `The options of ${name}`);
      assert.ok(example.includes(`.${name}(`), example);
    }
    const height = await page.evaluate(() => document.documentElement.scrollHeight);
    assert.ok(height < MAX_API_PAGE_HEIGHT, `${path} is ${height} px tall`);
  }
});

pageTest("a method shows each overload, and its options with their units and rules", async (page) => {
  const read = async (group, name) => {
    await visit(page, `api/commands/${group}.html`);
    return (await readMethods(page)).find(({ id }) => id === name);
  };
  const set = await read("string", "set");
  assert.match(set.blocks[0], /key: Arg, value: Arg, options: SetOptions & { get: true }, \): string \| null;/);
  assert.deepEqual(
    set.options.filter(([name]) => ["get", "ex"].includes(name)),
    [
      ["get", "boolean", "GET"],
      ["ex", "Integer", "EX seconds"],
    ],
  );
  assert.match(set.text, /at most one of ex, px, exat, pxat, keepttl\./);
  assert.match((await read("hash", "hset")).blocks[0], /Record<string, Arg>.*function hset.*field: Arg, value: Arg/);
  assert.equal((await read("sorted-set", "zadd")).blocks[0].match(/function zadd/g).length, 4);
  assert.match((await read("geospatial", "geosearch")).text, /either exactly one of frommember.*; or bypolygon\./);
  const xread = await read("stream", "xread");
  assert.match(xread.blocks[0], /^function xread.*Async client only function xread.*: Promise</);
  assert.deepEqual(
    xread.options.map(([name]) => name),
    ["count", "block", "signal"],
  );
});

pageTest("the addresses of the members of Commands and Waiting lead to their group's page", async (page) => {
  for (const [from, to] of [
    ["Commands.html#hset", "hash.html#hset"],
    ["Commands.html#aclcat", "server.html#aclcat"],
    ["Commands.html#sortro", "keys.html#sortro"],
    ["Waiting.html#blpop", "list.html#blpop"],
  ]) {
    await page.goto(`${site}api/cachelet/interfaces/${from}`);
    await page.waitForURL(`${site}api/commands/${to}`);
  }
  await visit(page, "api/cachelet/type-aliases/SetOptions.html");
  await page.locator("main pre", { hasText: "keepttl: boolean" }).waitFor();
  await page.locator("main").getByRole("link", { name: "set()" }).click();
  await page.waitForURL(`${site}api/commands/string.html#set`);
});

pageTest("charts show the figures of their tables, with wins and losses", async (page) => {
  await visit(page, "docs/benchmarks.html");
  assert.equal(await page.locator(".bar-chart").count(), CHARTS.length);
  const { rows } = parseTables(readGuide("benchmarks.md")).find(({ heading }) => heading === "Server throughput");
  const values = await page.locator(".bar-chart", { hasText: "pipeline depth" }).locator(".value").allTextContents();
  assert.deepEqual(
    values,
    rows.flatMap((row) => row.slice(1)),
  );
  for (const tone of ["better", "worse"])
    assert.ok((await page.locator(`.bar.${tone}`).first().boundingBox()).width > 1);
});

pageTest("a console loads on demand, runs its transcript, and lets the reader edit it", async (page, requests) => {
  const name = guides.find((guide) => parseTranscripts(readGuide(guide)).length > 0);
  assert.ok(name, "No page in docs/ has a redis block");
  const [{ steps }] = parseTranscripts(readGuide(name));
  await visit(page, pathOf(name));
  assert.ok(!requests.some((url) => url.includes("/console/")));

  const console = page.locator(".redis-console").first();
  const frame = console.frameLocator("iframe");
  await console.getByRole("button", { name: "Run", exact: true }).click();
  await frame
    .locator("#log", { hasText: steps[0].reply })
    .filter({ hasText: steps.at(-1).command })
    .waitFor();
  await enter(frame, "INCRBY docs-test 4200", "(integer) 4200");

  await console.getByRole("button", { name: "Edit" }).click();
  await until(async () => (await frame.locator("#line").inputValue()) === steps[0].command);
  await enter(frame, "INCRBY docs-test 7", "(integer) 7");
});

pageTest("the playground's URLs work below console/", async (page) => {
  const open = (path) => page.goto("about:blank").then(() => page.goto(`${site}console/${path}`));
  await open("#lesson=02-expiry");
  await until(async () => (await page.locator("#lesson").inputValue()) === "02-expiry");
  await open("index.html#try=PING");
  await until(async () => (await page.locator("#line").inputValue()) === "PING");
  await open("#cards");
  await page.locator("#cards[open]").waitFor();
  await open("reference.html#get");
  await page.locator("details#get[open]").waitFor();
  for (const file of readdirSync(PLAYGROUND)) assert.ok((await fetch(`${site}console/${file}`)).ok, file);
});

pageTest("another page can embed element.js", async (page) => {
  await visit(page, "docs/playground.html");
  await page.setContent('<cachelet-playground given="INCRBY a 41"></cachelet-playground>');
  await page.addScriptTag({ type: "module", url: `${site}console/element.js` });
  await enter(page.frameLocator("iframe"), "INCR a", "(integer) 42");
});

pageTest(
  "no page is wider than a phone",
  async (page) => {
    const api = ["", "cachelet/", "cachelet/classes/Cachelet.html", "cachelet/interfaces/Commands.html"];
    const commands = commandGroups.map(({ path }) => path);
    for (const path of ["", ...guides.map(pathOf), ...api.map((file) => `api/${file}`), ...commands]) {
      await visit(page, path);
      assert.equal(await page.evaluate(() => document.documentElement.scrollWidth), 360, path);
    }
  },
  360,
);

test("the build fails for a page that the README does not list", () => {
  const readme = "## Documentation\n\n| Task | Pages |\n| --- | --- |\n| Start | [A](docs/a.md) |\n";
  assert.throws(() => navigation(readme, ["docs/a.md", "docs/b.md"]), /Add docs\/b\.md to/);
});

test("the build fails for a chart without its table, column or numbers", () => {
  const charts = [{ heading: "Speed", columns: ["Ratio"], caption: "", scale: "ratio" }];
  const draw = (heading, column, cell) =>
    withCharts(`## ${heading}\n\n| | ${column} |\n| --- | --- |\n| GET | ${cell} |\n`, charts);
  assert.match(draw("Speed", "Ratio", "0.5 / 2"), /"left":0,"width":50,"tone":"better".*"left":50,"width":50,/);
  assert.throws(() => draw("Time", "Ratio", "2"), /no table under "Speed"/);
  assert.throws(() => draw("Speed", "Time", "2"), /no table under "Speed"/);
  assert.throws(() => draw("Speed", "Ratio", "about 2"), /Cannot chart "about 2"/);
});

test("the build fails for a broken link or anchor", () => {
  const folder = join(work, "broken");
  mkdirSync(folder);
  const links = ["#a", "/base/#a", "https://example.com/", "#b", "b.html", "/index.html"];
  writeFileSync(join(folder, "index.html"), links.map((link) => `<a id="a" href="${link}"></a>`).join(""));
  assert.throws(
    () => assertLinks(folder, "/base/"),
    /links:\s+index.html: #b\s+index.html: b.html\s+\S+ \/index.html$/,
  );
});

test("a base path needs no slashes, and cannot be a URL", () => {
  assert.deepEqual(["", "/", "a", "/a/b/"].map(normalizeBase), ["/", "/", "/a/", "/a/b/"]);
  for (const path of ["https://example.com/", "./", "a b"]) assert.throws(() => normalizeBase(path), /Invalid --base/);
});
