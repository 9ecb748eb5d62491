// Makes a project of each kind in an empty folder, installs the packed package there and sees it answer: `node tests/projects/run.mjs
// [word...]`. Prints how long it took from the empty folder to the first reply, and the bytes that a site ships.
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
import { gzipSync } from "node:zlib";
import { filesBelow } from "../../scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { installed } from "../js/package.mjs";
import { freePort } from "../js/ports.mjs";
import { kinds } from "./kinds.mjs";
import { sleep } from "../support/wait.mjs";

const WANTED = "PONG 1";
const types = {
  ".js": "text/javascript",
  ".mjs": "text/javascript",
  ".html": "text/html",
  ".wasm": "application/wasm",
};

/** Tries the kinds; how many held. */
export async function tryAll(names) {
  const browser = await launch();
  const counts = { passed: 0, failed: 0 };
  try {
    for (const name of names) {
      const begun = performance.now();
      // Far from this project, whose packages a lookup would find otherwise.
      const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-project-")));
      let told;
      try {
        told = await project(kinds[name], folder, browser);
      } catch (error) {
        told = error.message;
      }
      const { says, site } = kinds[name];
      const holds = says ? says.test(told) : told === WANTED;
      counts[holds ? "passed" : "failed"]++;
      const shipped =
        holds && site
          ? `, ${Math.round(filesBelow(join(folder, site)).reduce((sum, file) => sum + gzipSync(readFileSync(join(folder, site, file))).length, 0) / 1024)} KB gzip`
          : "";
      console.log(
        `${holds ? "ok  " : "FAIL"} ${name.padEnd(30)} ${((performance.now() - begun) / 1000).toFixed(1).padStart(5)} s${shipped}${holds ? (says ? "  (its error names the cure)" : "") : `\n${told}`}`,
      );
      rmSync(folder, { recursive: true, force: true });
    }
  } finally {
    await browser.close();
  }
  return counts;
}

async function project({ packages, files, build, run, serve, site, check }, folder, browser) {
  for (const [file, content] of Object.entries({ "package.json": {}, ...files })) {
    const text = file === "package.json" ? { name: "stranger", private: true, type: "module", ...content } : content;
    mkdirSync(dirname(join(folder, file)), { recursive: true });
    writeFileSync(join(folder, file), typeof text === "string" ? text : JSON.stringify(text));
  }
  await install(folder, packages);
  if (check) return check(folder, { served, shell });
  if (build) await shell(folder, `npx --no-install ${build}`);
  if (run) {
    const output = await shell(folder, `npx --no-install ${run}`);
    return (
      output
        .replace(/\x1b\[[\d;]*m/g, "")
        .split("\n")
        .map((line) => line.trim())
        .find((line) => line === WANTED || line.startsWith("failed: ")) ?? output
    );
  }
  return serve ? served(folder, serve, (port) => title(browser, port)) : fromFiles(join(folder, site), browser);
}

/** Installs the packed package in a project, and `packages`, by name and version. */
export async function install(folder, packages = {}) {
  const tarball = join(
    installed(),
    readdirSync(installed()).find((file) => file.endsWith(".tgz")),
  );
  const wanted = Object.entries(packages).map(([name, version]) => `${name}@${version}`);
  await shell(
    folder,
    `npm install --no-audit --no-fund --prefer-offline --save-exact "${tarball}" ${wanted.join(" ")}`,
  );
}

/** A command's output; throws it where the command fails. */
export function shell(cwd, command, port = "") {
  const child = spawn(command, {
    cwd,
    shell: true,
    stdio: ["ignore", "pipe", "pipe"],
    detached: true,
    env: {
      ...process.env,
      CACHELET_PORT: port,
      CI: "true",
      NEXT_TELEMETRY_DISABLED: "1",
      WRANGLER_SEND_METRICS: "false",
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
      // It is gone.
    }
  };
  const timer = setTimeout(end, 240_000);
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
    return await title(browser, server.address().port);
  } finally {
    server.close();
    server.closeAllConnections();
  }
}

/** What `visit` comes to while a command serves on the port that it is given. */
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

/** What a page's title comes to. */
async function title(browser, port) {
  const page = await browser.newPage();
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  try {
    await page.goto(`http://127.0.0.1:${port}/`);
    await page
      .waitForFunction(() => document.title && document.title !== "…", undefined, { timeout: 60_000 })
      .catch(() => {});
    return (await page.title()).replace(/^…$/, errors.join("\n") || "the page says nothing");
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
