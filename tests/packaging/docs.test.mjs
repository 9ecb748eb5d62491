// Tests the documentation against the packed package.
// - Every `js`, `ts`, `jsx` and `tsx` block compiles under `strict` and runs: in workerd if its fence says `ts worker`,
//   in Deno if it says `ts deno`, in Chromium if it says `ts browser` or the block is JSX, and otherwise in Node.
// - A result is shown on one line as `expression; // => value`, and is compared.
// - Every `redis` block is a redis-cli transcript from an empty database, and its replies are compared.
// - Relative links resolve. Those of a shipped page resolve inside the package.
// To run one page's examples: node --test-name-pattern=docs/cache.md tests/packaging/docs.test.mjs
// To run another revision's examples, set CACHELET_MANUAL: see manual.mjs.
// needs: chromium
import { strict as assert } from "node:assert";
import { execFileSync, execSync, spawnSync } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { basename, join } from "node:path";
import { test } from "node:test";
import { parseTranscripts } from "../../scripts/docs/markdown.mjs";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { parseExamples } from "./doc-examples.mjs";
import { brokenLinks } from "./doc-links.mjs";
import { deno, runExample, runners } from "./doc-runners.mjs";
import { runTranscript } from "./doc-transcripts.mjs";
import { listManual, readManual, revision } from "./manual.mjs";

const work = mkdtempSync(join(installed(), "docs-"));
process.once("exit", () => rmSync(work, { recursive: true, force: true }));

// installed() is cached by the contents of dist/, so its copy of the docs can be out of date.
const packOutput = execSync("npm pack --dry-run --json --ignore-scripts --foreground-scripts=false", { cwd: root });
const shipped = Object.values(JSON.parse(packOutput))[0].files.map(({ path }) => path);

mkdirSync(join(work, "recipes"));
for (const path of listManual("examples/recipes").filter((recipe) => revision || shipped.includes(recipe)))
  writeFileSync(join(work, "recipes", basename(path)), readManual(path));

const manual = ["README.md", ...listManual("docs").filter((path) => path.endsWith(".md"))];
const repositoryPages = [
  "CONTRIBUTING.md",
  "examples/README.md",
  "examples/deno/README.md",
  "examples/live/README.md",
  "scripts/README.md",
  "scripts/docs/README.md",
  "tests/README.md",
  "tests/bench/README.md",
  "tests/cargo/README.md",
  "tests/simulator/README.md",
  "tests/support/README.md",
  "tests/support/production/README.md",
  "www/lessons/README.md",
];

const LIB = ["ES2022", "ESNext.Disposable"];
const DOM = [...LIB, "DOM", "DOM.Iterable", "DOM.AsyncIterable"];
const RUNTIME_OPTIONS = {
  node: { lib: DOM, types: ["node"] },
  worker: { lib: LIB, types: ["@cloudflare/workers-types"], customConditions: ["workerd"] },
  deno: { lib: ["ESNext"], types: ["./deno"], customConditions: ["deno"] },
  browser: { lib: DOM, types: [], customConditions: ["browser"] },
};
const UNTYPED_MODULES = ["express", "express-session", "react-dom/client"];
writeFileSync(join(work, "untyped.d.ts"), UNTYPED_MODULES.map((name) => `declare module "${name}";`).join("\n"));
// Deno's declarations refer to each other as built-in libraries, which only its own compiler knows.
const denoTypes = execFileSync(deno, ["types"], { encoding: "utf8", maxBuffer: 2 ** 24 });
writeFileSync(join(work, "deno.d.ts"), denoTypes.replace(/^\/\/\/ <reference .*/gm, ""));

/** Starts the compiler once for each runtime, because it spends most of its time loading declarations. */
function assertCompiles(examples) {
  const errors = [];
  for (const [runtime, options] of Object.entries(RUNTIME_OPTIONS)) {
    const files = [];
    for (const { page, line, language, code } of examples.filter((example) => example.runtime === runtime)) {
      files.push(`${page.replaceAll("/", "-")}-${line}.${language}`);
      writeFileSync(join(work, files.at(-1)), code);
      // Below node_modules, TypeScript reads an imported JavaScript file only if it is listed.
      const recipes = code.match(/(?<="\.\/)recipes\/[^"]+/g);
      if (recipes) files.push(...recipes, "recipes/retry.mjs");
    }
    if (files.length === 0) continue;
    const compilerOptions = {
      strict: true,
      noEmit: true,
      allowJs: true,
      checkJs: true,
      skipLibCheck: true,
      target: "ES2022",
      jsx: "react-jsx",
      module: "ESNext",
      moduleDetection: "force",
      moduleResolution: "Bundler",
      ...options,
    };
    writeFileSync(join(work, "tsconfig.json"), JSON.stringify({ compilerOptions, files: [...files, "untyped.d.ts"] }));
    const tsc = join(root, "node_modules/typescript/bin/tsc");
    const { status, stdout } = spawnSync(process.execPath, [tsc], { cwd: work, encoding: "utf8" });
    if (status !== 0) errors.push(`${runtime}: tsc exited with ${status}\n${stdout}`);
  }
  assert.ok(errors.length === 0, errors.join("\n"));
}

const run = (example) => runExample(example, work);

const pages = revision ? manual : [...manual, ...repositoryPages];

/** Defines a test of this checkout's pages, which says nothing about another revision's programs. */
const testCheckout = revision ? () => {} : test;

test("the examples compile under strict", () => {
  assertCompiles(
    pages.flatMap((page) => parseExamples(readManual(page)).examples.map((example) => ({ ...example, page }))),
  );
});

for (const page of pages) {
  const markdown = readManual(page);
  const { examples, unchecked } = parseExamples(markdown);
  const exists = (path) => (manual.includes(page) ? shipped.includes(path) : existsSync(join(root, path)));
  testCheckout(`${page}: links resolve`, () => {
    assert.ok(exists(page), `${page} is not in the package`);
    assert.deepEqual(brokenLinks(page, { exists, read: readManual }), []);
  });
  testCheckout(`${page}: results are written as "expression; // => value"`, () => assert.deepEqual(unchecked, []));
  for (const example of examples) test(`${page}:${example.line} runs`, () => run(example));
  for (const transcript of parseTranscripts(markdown))
    test(`${page}:${transcript.line} has the replies of its transcript`, () => runTranscript(transcript));
}

const parseBlock = (code, info = "js") => parseExamples(`\`\`\`${info}\n${code}\n\`\`\`\n`);

test("self-test: the README has examples for every runtime", () => {
  const runtimes = parseExamples(readManual("README.md")).examples.map(({ runtime }) => runtime);
  assert.deepEqual(new Set(runtimes), new Set(Object.keys(runners)));
});

test("self-test: a wrong or unreached result fails", async () => {
  const runBlock = (code, info) => run(parseBlock(code, info).examples[0]);
  await runBlock("[1n, { a: undefined }]; // => [1n, { a: undefined }]");
  for (const code of ['1; // => "1"', "undefined; // => null", "Promise.resolve({}); // => {}"])
    await assert.rejects(runBlock(code), /Got /);
  await assert.rejects(runBlock("function unused() {\n1; // => 1\n}"), /never ran/);
  await assert.rejects(runBlock("1; // => 2", "js browser"), /Got 1/);
  await assert.rejects(runBlock("typeof Deno.openKv; // => 2", "js deno"), /Got "function"/);
  const worker = "export default { fetch() {\n1; // => 2\nreturn new Response(); } };";
  await assert.rejects(runBlock(worker, "js worker"), /Got 1/);
});

test("self-test: a wrong, missing or blocked reply in a transcript fails", () => {
  const runBlock = (...lines) => runTranscript(parseTranscripts(["```redis", ...lines, "```"].join("\n"))[0]);
  runBlock('> RPUSH a "b c" d', "(integer) 2", "> LRANGE a 0 -1", '1) "b c"', '2) "d"');
  runBlock("> SET a 1 PX 5000", "OK", "", "> PTTL a", "(integer) 5000");
  assert.throws(() => runBlock("> INCR a", "(integer) 2"), /Got \(integer\) 1/);
  assert.throws(() => runBlock("> PING"), /Got PONG/);
  assert.throws(() => runBlock("> BLPOP a 0"), /No reply/);
  assert.throws(() => runBlock('> GET "a', "(nil)"), /Invalid command/);
  assert.throws(() => runBlock("PING", "PONG"), /must start with "> "/);
});

test("self-test: a result in any other form is reported", () => {
  const forms = ['f(); // "a"', "f() // => 1", "f(); //=> a", "f();\n// => 1", "f(); /* 1 */", "console.log(a); // a"];
  for (const code of forms) assert.equal(parseBlock(code).unchecked.length, 1, code);
  for (const info of ["javascript", "js bun", "text"])
    assert.equal(parseBlock("f(); // => 1", info).unchecked.length, 1, info);
  assert.deepEqual(parseBlock('f("redis://127.0.0.1"); // Connects').unchecked, []);
});

test("self-test: code that compiles only without strict fails", () => {
  const [example] = parseBlock("export const f = (a) => a;").examples;
  assert.throws(() => assertCompiles([{ ...example, page: "loose" }]), /TS7006/);
});

test("self-test: missing files and anchors are reported", () => {
  const markdown = '# A `b()`\n[x](#a-b) [x](a.md#c) ![x](b.png) <img src="c.png">\n[x]: ../d.md';
  const broken = brokenLinks("docs/a.md", { exists: (path) => path === "docs/a.md", read: () => markdown });
  assert.deepEqual(broken, ["a.md#c", "b.png", "c.png", "../d.md"]);
});
