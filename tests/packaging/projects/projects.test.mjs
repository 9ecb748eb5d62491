// Creates a project of each kind in an empty folder, installs the packed package there and checks that it replies:
// `node tests/packaging/projects/projects.test.mjs [word...]`. Prints the time from the empty folder to the first reply, and the
// bytes that a site emits and downloads. CACHELET_TARBALL is the path of another packed package to install, for
// comparisons.
// needs: chromium
import { spawn } from "node:child_process";
import {
  createReadStream,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { dirname, extname, join, normalize } from "node:path";
import { filesBelow } from "../../../scripts/shell.mjs";
import { launch } from "../../js/chromium.mjs";
import { installed } from "../../js/package.mjs";
import { freePort } from "../../js/ports.mjs";
import { kinds } from "./kinds.mjs";
import { enginesIn, gzipKilobytes, recordDownloads } from "../../support/downloads.mjs";
import { sleep } from "../../support/wait.mjs";

const WANTED = "PONG 1";
const types = {
  ".js": "text/javascript",
  ".mjs": "text/javascript",
  ".html": "text/html",
  ".wasm": "application/wasm",
};

/** Turns off the telemetry and downloads of Cloudflare's tools. Wrangler checks for updates when it prints its banner. */
const CLOUDFLARE_OFFLINE = {
  CLOUDFLARE_CF_FETCH_ENABLED: "false",
  DO_NOT_TRACK: "1",
  WRANGLER_HIDE_BANNER: "true",
  WRANGLER_SEND_ERROR_REPORTS: "false",
  WRANGLER_SEND_METRICS: "false",
};

/** Tests the named kinds of project, and counts passes and failures. */
export async function tryAll(names) {
  const browser = await launch();
  const counts = { passed: 0, failed: 0 };
  try {
    for (const name of names) {
      const begun = performance.now();
      // Outside this repository, so that module resolution cannot find its packages.
      const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-project-")));
      const { PATH } = process.env;
      const { text, sizes = "" } = await project(kinds[name], folder, browser).catch((error) => ({
        text: error.message,
      }));
      process.env.PATH = PATH;
      const holds = kinds[name].fails?.test(text) ?? text === WANTED;
      counts[holds ? "passed" : "failed"]++;
      const seconds = ((performance.now() - begun) / 1000).toFixed(1).padStart(5);
      console.log(`${holds ? "ok  " : "FAIL"} ${name.padEnd(30)} ${seconds} s${sizes}${holds ? "" : `\n${text}`}`);
      rmSync(folder, { recursive: true, force: true });
    }
  } finally {
    await browser.close();
  }
  return counts;
}

/** Resolves to the text that the project reports, and for a page also to its sizes. */
async function project(kind, folder, browser) {
  const { packages, files, build, run, serve, site, check } = kind;
  for (const [file, content] of Object.entries({ "package.json": {}, ...files })) {
    const text = file === "package.json" ? { name: "stranger", private: true, type: "module", ...content } : content;
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), typeof text === "string" ? text : JSON.stringify(text));
  }
  await install(folder, packages);
  if (check) return { text: await check(folder, { served, shell }) };
  if (build) await shell(folder, `${kind.buildEnv ?? ""} npx --no-install ${build}`);
  if (run) {
    const output = await shell(folder, `npx --no-install ${run}`);
    const text = output
      .replace(/\x1b\[[\d;]*m/g, "")
      .split("\n")
      .map((line) => line.trim())
      .find((line) => line === WANTED || line.startsWith("failed: "));
    return { text: text ?? output };
  }
  const { text, downloaded } = await (serve
    ? served(folder, serve, (port) => load(browser, port))
    : fromFiles(join(folder, site), browser));
  const emitted = site && filesBelow(join(folder, site)).map((file) => readFileSync(join(folder, site, file)));
  const problem = mismatch("downloads", kind.downloads, downloaded) ?? mismatch("emits", kind.emits, emitted);
  return {
    text: text === WANTED ? (problem ?? text) : text,
    sizes: `, KB gzip: ${emitted ? `emits ${gzipKilobytes(emitted)}, ` : ""}downloads ${gzipKilobytes(downloaded)}`,
  };
}

/** Describes how the engines in `files` differ from the expected ones, if they do. */
function mismatch(verb, expected, files) {
  const found = expected && enginesIn(files).join(", ");
  return expected && found !== expected.join(", ") ? `it ${verb} [${found}] instead of [${expected}]` : undefined;
}

/** The path of the packed package. */
export const tarball = () =>
  process.env.CACHELET_TARBALL ??
  join(
    installed(),
    readdirSync(installed()).find((file) => file.endsWith(".tgz")),
  );

/** Installs the packed package in a project, and `packages`, by name and version. */
export async function install(folder, packages = {}) {
  const wanted = Object.entries(packages).map(([name, version]) => `${name}@${version}`);
  await shell(
    folder,
    `npm install --no-audit --no-fund --prefer-offline --save-exact "${tarball()}" ${wanted.join(" ")}`,
  );
}

/** Returns a command's output, or throws an error that contains it if the command fails. */
export function shell(cwd, command, port = "", timeoutMs = 240_000) {
  const child = spawn(command, {
    cwd,
    shell: true,
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
    env: {
      ...process.env,
      CACHELET_PORT: port,
      CI: "true",
      DENO_NO_UPDATE_CHECK: "1",
      NEXT_TELEMETRY_DISABLED: "1",
      ...CLOUDFLARE_OFFLINE,
      NODE_ENV: "",
      NODE_TEST_CONTEXT: undefined,
    },
  });
  let output = "";
  for (const stream of [child.stdout, child.stderr]) stream.setEncoding("utf8").on("data", (text) => (output += text));
  const end = () => {
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch {
      // The process has already exited.
    }
  };
  const timer = setTimeout(end, timeoutMs);
  process.once("exit", end);
  const done = new Promise((resolve, reject) =>
    child.on("error", reject).on("close", (code) => {
      clearTimeout(timer);
      process.off("exit", end);
      if (code === 0) resolve(output);
      else reject(new Error(`${command} ended with ${code}:\n${output.slice(-3000)}`));
    }),
  );
  return Object.assign(done, { end });
}

async function fromFiles(site, browser) {
  const server = createServer((request, response) => {
    const path = normalize(decodeURIComponent(new URL(request.url, "http://localhost").pathname));
    const file = join(site, path === "/" ? "index.html" : path);
    if (!existsSync(file) || !statSync(file).isFile()) return response.writeHead(404).end();
    response.setHeader("content-type", types[extname(file)] ?? "application/octet-stream");
    createReadStream(file).pipe(response);
  });
  await new Promise((done) => server.listen(0, "127.0.0.1", done));
  try {
    return await load(browser, server.address().port);
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/** Returns the result of `visit`, which runs while a command serves on the port that it is given. */
export async function served(folder, command, visit) {
  const port = await freePort();
  const running = shell(folder, `npx --no-install ${command}`, String(port));
  let ended;
  running.catch((error) => (ended = error));
  try {
    for (let tries = 0; tries < 400; tries++) {
      if (ended) throw ended;
      if (
        await fetch(`http://127.0.0.1:${port}/`).then(
          () => true,
          () => false,
        )
      )
        return await visit(port);
      await sleep(100);
    }
    throw new Error("it did not answer");
  } finally {
    running.end();
  }
}

/** Loads a page, and resolves to its final title and the files that it downloaded. */
async function load(browser, port) {
  const page = await browser.newPage();
  const downloads = recordDownloads(page);
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  const missing = [];
  page.on("response", (response) => {
    if (response.status() === 404 && /\.(?:js|wasm)$/.test(response.url())) missing.push(response.url());
  });
  try {
    await page.goto(`http://127.0.0.1:${port}/`);
    await page
      .waitForFunction(() => document.title && document.title !== "…", undefined, { timeout: 60_000 })
      .catch(() => {});
    const text = (await page.title()).replace(/^…$/, errors.join("\n") || "the page says nothing");
    return { text: missing.length > 0 ? `${text}, after a 404 for ${missing}` : text, downloaded: await downloads() };
  } finally {
    await page.close();
  }
}

if (process.argv[1] === import.meta.filename) {
  const words = process.argv.slice(2);
  const { passed, failed } = await tryAll(
    Object.keys(kinds).filter((name) => words.length === 0 || words.some((word) => name.includes(word))),
  );
  console.log(`${passed} passed, ${failed} failed, 0 skipped`);
  process.exitCode = failed > 0 ? 1 : 0;
}
