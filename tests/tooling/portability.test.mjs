// The checkout and the scripts stay within the rules of Windows and macOS. These tests run on every system.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readFileSync, realpathSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join, sep } from "node:path";
import { after, test } from "node:test";
import { filesBelow, root, runInBatches } from "../../scripts/shell.mjs";

const MAX_COMMAND_LINE = 32_767;
/** Leaves 100 of Windows' 260 characters for the path of the checkout. */
const MAX_RELATIVE_PATH = 160;

const directory = realpathSync(mkdtempSync(join(tmpdir(), "cachelet é & ")));
after(() => rmSync(directory, { recursive: true }));

const script = (name) => JSON.stringify(new URL(`../../scripts/${name}`, import.meta.url));

function write(name, text) {
  const path = join(directory, name);
  mkdirSync(dirname(path), { recursive: true });
  writeFileSync(path, text);
  return path;
}

function node(args, variables) {
  const env = { ...process.env, ...variables };
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { env, encoding: "utf8" });
  assert.equal(status, 0, stderr);
  return stdout.trim();
}

test("file names are valid on Windows, and differ in more than case", () => {
  const paths = ["docs", "examples", "js", "scripts", "src", "tests", "www"]
    .flatMap((folder) => filesBelow(join(root, folder)).map((file) => `${folder}/${file.replaceAll(sep, "/")}`))
    .filter((path) => !/\/(?:node_modules|target|\.\w+)\//.test(path));
  const reserved = /\/(?:con|prn|aux|nul|com\d|lpt\d)(?:[./]|$)|[<>:"|?*\\]|[. ](?:\/|$)/i;
  const invalid = paths.filter((path) => reserved.test(path) || path.length > MAX_RELATIVE_PATH);
  assert.deepEqual(invalid, []);
  const lastSpelling = new Map(paths.map((path) => [path.toLowerCase(), path]));
  const colliding = paths.filter((path) => lastSpelling.get(path.toLowerCase()) !== path);
  assert.deepEqual(colliding, []);
});

test("a long list of files is split, and a failure neither hides nor stops the other batches", async () => {
  const log = join(directory, "batches");
  const tool = write(
    "tool.cjs",
    `const files = process.argv.slice(2);
    require("node:fs").appendFileSync(${JSON.stringify(log)}, JSON.stringify(files) + "\\n");
    process.exitCode = files.includes("a file 0") ? 1 : 0;`,
  );
  const files = Array.from({ length: 5000 }, (_, index) => `a file ${index}`);
  assert.equal(await runInBatches(process.execPath, [tool], files), false);
  const lines = readFileSync(log, "utf8").trim().split("\n");
  assert.ok(lines.every((line) => line.length < MAX_COMMAND_LINE));
  const received = lines.flatMap((line) => JSON.parse(line));
  assert.deepEqual(received, files);
  assert.equal(await runInBatches(process.execPath, [tool], ["another file"]), true);
});

test("npm is found in the layout of Windows, also when another package manager runs the script", () => {
  const entry = write("Program Files/nodejs/node_modules/npm/bin/npm-cli.js", "");
  const PATH = dirname(write("Program Files/nodejs/npm", "#!/bin/sh\n"));
  const main = write("npm.mjs", `import { npmCommand } from ${script("npm.mjs")}; console.log(npmCommand()[1]);`);
  for (const npm_execpath of [undefined, write("yarn.js", "")])
    assert.equal(node([main], { PATH, npm_execpath }), entry);
});
