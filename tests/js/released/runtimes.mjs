// Runs files of the workspace in Node, Deno and workerd.
import { execFile } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { promisify } from "node:util";
import { build } from "esbuild";
import { denoProgram } from "../../../scripts/npm.mjs";
import { emptyDirectory, packageDirectory, project, readJson } from "./workspace.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

const HANG_TIMEOUT_MS = 180_000;
const COMMANDS = {
  Node: [process.execPath],
  Deno: [denoProgram(), "run", "-A", "--quiet", "--unstable-kv", "--node-modules-dir=manual"],
};

export const wasm = readFileSync(join(packageDirectory, "dist/wasm/cachelet.wasm"));
export const cli = [
  process.execPath,
  join(packageDirectory, readJson(join(packageDirectory, "package.json")).bin.cachelet),
];

export async function bundle(entry, options) {
  const defaults = { bundle: true, write: false, format: "esm", target: "es2025", logLevel: "error" };
  return (await build({ entryPoints: [entry], ...defaults, ...options })).outputFiles[0].text;
}

/** Calls an exported function in a new Node or Deno process. The arguments and the result must be JSON. */
export async function callIn(runtime, file, name, ...args) {
  const script = `${file}.${crypto.randomUUID()}.mjs`;
  const result = join(emptyDirectory(), "result.json");
  writeFileSync(
    script,
    `import { writeFileSync } from "node:fs";
import { ${name} } from ${JSON.stringify(pathToFileURL(file))};
const result = await ${name}(...${JSON.stringify(args)});
writeFileSync(${JSON.stringify(result)}, JSON.stringify(result ?? null));
// A program that reports problems may have left servers open.
if (result?.length > 0) process.exit();
`,
  );
  const [command, ...options] = COMMANDS[runtime];
  await promisify(execFile)(command, [...options, script], {
    cwd: project,
    timeout: HANG_TIMEOUT_MS,
    env: { ...process.env, NO_COLOR: "1" },
  });
  return readJson(result);
}

/**
 * Starts a Worker, calls `use(request)` and stops it. `request(path, body)` sends and returns JSON.
 * Each exported class is a Durable Object, bound under its name in upper case. `state` is a directory that persists storage.
 */
export async function withWorker(entry, { state, kvNamespaces = [] }, use) {
  const path = JSON.stringify(entry);
  const source = `export * from ${path}; export { default } from ${path};`;
  const worker = await bundleWorker(source, { directory: project, wasm });
  const classes = readFileSync(entry, "utf8").match(/(?<=^export class )\w+/gm);
  const miniflare = startWorker(worker, {
    durableObjects: Object.fromEntries(classes.map((name) => [name.toUpperCase(), name])),
    kvNamespaces,
    ...(state && { resourcePersistencePath: state }),
  });
  try {
    return await use(async (path, body) => {
      const init = { method: body === undefined ? "GET" : "POST", body: JSON.stringify(body) };
      const response = await miniflare.dispatchFetch(`http://worker${path}`, init);
      if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
      return response.json();
    });
  } finally {
    await miniflare.dispose();
  }
}
