// connect() on the WebSocket of each runtime, against a server, a Durable Object and a cluster.
// needs: chromium
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { promisify } from "node:util";
import { build } from "esbuild";
import { root, startServer } from "../_server.mjs";
import { launch } from "../../js/chromium.mjs";
import { installed } from "../../js/package.mjs";
import { startDeployment, TOKEN } from "../../support/deployment.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";

const [deployment, server] = [await startDeployment(), await startServer({ args: ["--http-token", TOKEN] })];
after(() => Promise.all([deployment.stop(), server.stop()]));

const urls = () => [
  server.url.replace("http", "ws"),
  ...["object", "cluster"].map((kind) => deployment.database(kind).url),
];

const source = () => `
  import { connect } from "cachelet/remote";

  async function use(url) {
    const refusal = await connect(url, { token: "wrong" }).catch((error) => error.code);
    const db = await connect(url, { token: async () => "${TOKEN}" });
    const news = await db.subscribe("news");
    const job = db.blpop("jobs", 0);
    await Promise.all([db.set("large", "x".repeat(3e6)), db.rpush("jobs", "job")]);
    const seen = [refusal, (await db.get("large")).length, (await job)[1]];
    // The object hibernates, and the next write has to wake it.
    if (url.includes("/object/")) await new Promise((resolve) => setTimeout(resolve, 17_000));
    await db.publish("news", "hello");
    seen.push((await news.next()).value.message);
    await db.close();
    return seen;
  }

  const run = async () => JSON.stringify(await Promise.all(${JSON.stringify(urls())}.map(use)));`;

const check = (output) =>
  assert.equal(output.trim(), JSON.stringify(Array(3).fill(["WRONGPASS", 3e6, "job", "hello"])));

/** The process must exit by itself, which shows that closing releases every socket and timer. */
async function checkProcess(name, program, ...args) {
  const file = join(installed(), `websocket-${name}.mjs`);
  writeFileSync(file, `${source()}\nconsole.log(await run());`);
  check((await promisify(execFile)(program, [...args, file], { cwd: installed(), timeout: 90_000 })).stdout);
}

describe("runtimes", { concurrency: true }, () => {
  test("Node without a global WebSocket", () => checkProcess("own", process.execPath, "--no-experimental-websocket"));
  test("Node with a global WebSocket", () => checkProcess("global", process.execPath));
  test("Deno", () =>
    checkProcess(
      "deno",
      process.env.CACHELET_DENO ?? join(root, "node_modules/.bin/deno"),
      "run",
      "--allow-net",
      "--allow-read",
    ));

  test("a Worker without nodejs_compat", async (t) => {
    const bundle = await bundleWorker(`${source()}\nexport default { fetch: async () => new Response(await run()) };`);
    const worker = startWorker(bundle, {
      compatibilityDate: "2025-01-01",
    });
    t.after(() => worker.dispose());
    check(await (await worker.dispatchFetch("http://worker/")).text());
  });

  test("Chromium", async (t) => {
    const stdin = { contents: `${source()}\nglobalThis.run = run;`, resolveDir: installed() };
    const { outputFiles } = await build({ stdin, bundle: true, write: false });
    const browser = await launch();
    t.after(() => browser.close());
    const page = await browser.newPage();
    await page.goto(`${server.url}/console/reference.html`);
    await page.addScriptTag({ content: outputFiles[0].text });
    check(await page.evaluate("run()"));
  });
});
