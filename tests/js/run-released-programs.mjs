// Programs written against earlier releases (tests/released): compiled against the present types, and run with the present package in Node,
// Deno, workerd and Chromium, and on the command line. Every name that was exported is there, every option is taken.
// needs: chromium
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { build } from "esbuild";
import { Miniflare } from "miniflare";
import { root as project } from "../../js/scripts/shell.mjs";
import { launch } from "./chromium.mjs";
import { summary } from "./harness.mjs";
import { uncorrected } from "../released/corrected.mjs";
import { installed } from "./package.mjs";

const folder = join(installed(), "released-programs");
rmSync(folder, { recursive: true, force: true });
cpSync(join(project, "tests/released"), folder, { recursive: true });
const work = mkdtempSync(join(folder, "data-"));
const wasm = readFileSync(join(dirname(folder), "node_modules/cachelet/dist/wasm/cachelet.wasm"));
const counts = { passed: 0, failed: 0, skipped: 0, failures: [] };

/** Counts a part as well done where nothing is told of it. */
async function part(name, run) {
  let told;
  try {
    told = uncorrected(name, await run());
  } catch (error) {
    told = [String(error.stack ?? error)];
  }
  if (told.length === 0) counts.passed++;
  else (counts.failed++, counts.failures.push(`${name}\n  ${told.slice(0, 30).join("\n  ")}`));
  console.log(`${told.length === 0 ? "ok  " : "FAIL"} ${name}`);
}

/** How each program is compiled, as in tests/packaging/types.mjs. */
const strict = {
  noEmit: true,
  strict: true,
  target: "ES2022",
  lib: ["ES2022", "ESNext.Disposable", "DOM", "DOM.Iterable", "DOM.AsyncIterable"],
  types: [],
  skipLibCheck: true,
};
const bundler = (condition) => ({ module: "ESNext", moduleResolution: "Bundler", customConditions: [condition] });
const compiled = {
  node: [["types", "options", "names", "node"], { module: "NodeNext", moduleResolution: "NodeNext", types: ["node"] }],
  workerd: [
    ["names-workerd", "worker"],
    { ...bundler("workerd"), types: ["@cloudflare/workers-types"], lib: ["ES2022", "ESNext.Disposable"] },
  ],
  browser: [["names-browser", "browser"], bundler("browser")],
};

function compile(release, condition) {
  const [files, options] = compiled[condition];
  const config = join(release, `tsconfig-${condition}.json`);
  writeFileSync(
    config,
    JSON.stringify({ compilerOptions: { ...strict, ...options }, files: files.map((name) => `programs/${name}.ts`) }),
  );
  const done = spawnSync(process.execPath, [join(project, "node_modules/typescript/bin/tsc"), "--project", config], {
    encoding: "utf8",
  });
  return done.status === 0
    ? []
    : done.stdout.split("\n").map((line) => line.replace(/^\S*released-programs\//, "").slice(0, 400));
}

const bundle = async (entry, options) =>
  (await build({ entryPoints: [entry], bundle: true, write: false, target: "es2022", logLevel: "error", ...options }))
    .outputFiles[0].text;

/** Node and Deno import the package as it is. */
async function inProcess(release, name, command) {
  const file = join(release, `${name}.mjs`);
  const text = `import { everywhere } from "./programs/everywhere.ts";
import { node } from "./programs/node.ts";
import replies from "./programs/replies.json";
console.log(JSON.stringify([...(await everywhere(replies)), ...(await node(${JSON.stringify(join(work, name))}))]));
`;
  writeFileSync(file, text);
  writeFileSync(file, await bundle(file, { format: "esm", platform: "node", external: ["cachelet", "cachelet/*"] }));
  const done = spawnSync(command[0], [...command.slice(1), file], {
    encoding: "utf8",
    cwd: dirname(folder),
    timeout: 60_000,
    env: { ...process.env, NO_COLOR: "1" },
  });
  return done.status === 0
    ? JSON.parse(done.stdout.trim().split("\n").at(-1))
    : [`exit code ${done.status}: ${done.stdout}${done.stderr}`];
}

async function inWorkerd(release) {
  const contents = await bundle(join(release, "programs/worker.ts"), {
    format: "esm",
    conditions: ["workerd"],
    external: ["*.wasm", "cloudflare:*"],
  });
  const miniflare = new Miniflare({
    // From this date on a request may resolve what another waits for.
    compatibilityDate: "2026-04-01",
    modules: [
      { type: "ESModule", path: "platform/worker.mjs", contents },
      { type: "CompiledWasm", path: "wasm/cachelet.wasm", contents: wasm },
    ],
    modulesRoot: "/",
    bindings: { CACHELET_TOKEN: "of the environment" },
    durableObjects: { CACHE: { className: "Cache", useSQLite: true }, PLAIN: { className: "Plain", useSQLite: true } },
    kvNamespaces: ["KV"],
  });
  try {
    const ask = async (path, options) => {
      const response = await miniflare.dispatchFetch(`http://worker${path}`, options);
      const text = await response.text();
      return response.ok ? JSON.parse(text) : [`${path}: ${response.status} ${text}`];
    };
    const rest = await ask("/ping", { headers: { authorization: "Bearer of the environment" } });
    return [
      ...(rest.result === "PONG" ? [] : [`restHandler(openSync): ${JSON.stringify(rest)}`]),
      ...(await ask("/everywhere", { method: "POST", body: readFileSync(join(release, "programs/replies.json")) })),
      ...(await ask("/objects")),
    ];
  } finally {
    await miniflare.dispose();
  }
}

async function inBrowser(release) {
  const script = await bundle(join(release, "programs/browser.ts"), { format: "esm", conditions: ["browser"] });
  const server = createServer((request, response) => {
    if (request.url === "/cachelet.wasm") return response.setHeader("content-type", "application/wasm").end(wasm);
    response.setHeader("content-type", request.url === "/page.js" ? "text/javascript" : "text/html");
    response.end(
      request.url === "/page.js"
        ? script
        : '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><title>programs</title><script type="module" src="/page.js"></script>',
    );
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  const browser = await launch();
  try {
    const tab = await browser.newPage();
    await tab.goto(`http://127.0.0.1:${server.address().port}/`);
    await tab.waitForFunction(() => "page" in window);
    return await tab.evaluate(
      (replies) => window.page(replies, "/cachelet.wasm"),
      JSON.parse(readFileSync(join(release, "programs/replies.json"), "utf8")),
    );
  } finally {
    await browser.close();
    server.close();
  }
}

try {
  const deno = process.env.CACHELET_DENO ?? join(project, "node_modules/.bin/deno");
  for (const name of readdirSync(folder).filter((name) => existsSync(join(folder, name, "programs")))) {
    const release = join(folder, name);
    for (const condition of Object.keys(compiled))
      await part(`${name}: types, names and options for ${condition}`, () => compile(release, condition));
    await part(`${name}: in Node`, () => inProcess(release, "node", [process.execPath]));
    await part(`${name}: in Deno`, () =>
      inProcess(release, "deno", [deno, "run", "-A", "--quiet", "--node-modules-dir=manual"]),
    );
    await part(`${name}: in workerd`, () => inWorkerd(release));
    await part(`${name}: in Chromium`, () => inBrowser(release));
    await part(`${name}: the command line`, async () => {
      const { commandLine } = await import(join(release, "programs/cli.mjs"));
      return commandLine(
        [process.execPath, join(dirname(folder), "node_modules/cachelet/dist/cli.js")],
        mkdtempSync(join(work, "cli-")),
      );
    });
  }
  console.log(summary(counts));
  process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0;
} finally {
  rmSync(work, { recursive: true, force: true, maxRetries: 5 });
}
