// The projects under examples/, as whoever copies them has them: installed, type-checked and run.
// needs: chromium
import { strict as assert } from "node:assert";
import { cpSync, existsSync, mkdtempSync, realpathSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../js/scripts/shell.mjs";
import { launch } from "../js/chromium.mjs";
import { install, served, shell } from "../projects/run.mjs";

async function example(name, work) {
  const folder = realpathSync(mkdtempSync(join(tmpdir(), "cachelet-example-")));
  try {
    cpSync(join(root, "examples", name), folder, { recursive: true, filter: (path) => !path.includes("node_modules") });
    await install(folder);
    if (existsSync(join(folder, "tsconfig.json"))) await shell(folder, "npx --no-install tsc");
    await work(folder);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
const wrangler = "wrangler dev --ip 127.0.0.1 --port $CACHELET_PORT --inspector-port 0";
const text = async (port, path) => (await fetch(`http://127.0.0.1:${port}${path}`)).text();

test("visitors of a Worker share a Durable Object", () =>
  example("durable-object", (folder) =>
    served(folder, wrangler, async (port) => {
      assert.equal(await text(port, "/a"), "/a was seen 1 times.\n");
      assert.equal(await text(port, "/a"), "/a was seen 2 times.\n");
      const answers = await Promise.all(Array.from({ length: 40 }, () => text(port, "/b")));
      assert.ok(answers.some((answer) => answer.startsWith("Too many requests")));
    }),
  ));

test("a game over several Durable Objects goes on while their number changes", () =>
  example("cluster", (folder) =>
    served(folder, `${wrangler} --var ADMIN_TOKEN:local`, async (port) => {
      const url = `http://127.0.0.1:${port}`;
      const first = await fetch(`${url}/`);
      assert.match(await first.text(), /here for the 1\. time/);
      const cookie = first.headers.get("set-cookie").split(";")[0];
      const click = async () =>
        (await (await fetch(`${url}/click`, { method: "POST", headers: { cookie } })).json()).score;
      const shards = async (method, query = "") =>
        fetch(`${url}/shards${query}`, { method, headers: { authorization: "Bearer local" } });
      assert.equal((await fetch(`${url}/shards`)).status, 401);
      assert.equal(await click(), 1);
      assert.ok((await shards("POST", "?count=4")).ok);
      let score = 1;
      for (let isBusy = true; isBusy; { isBusy } = await (await shards("GET")).json())
        assert.equal(await click(), ++score);
      assert.equal((await (await shards("GET")).json()).shards.length, 4);
      assert.equal(await click(), score + 1);
    }),
  ));

test("a Worker's isolate keeps answers", () =>
  example("worker", (folder) =>
    served(folder, wrangler, async (port) => {
      const ask = async () => (await fetch(`http://127.0.0.1:${port}/a`)).headers.get("x-cache");
      assert.deepEqual([await ask(), await ask()], ["miss", "hit"]);
    }),
  ));

test("tabs of a page share a basket that survives a reload", () =>
  example("browser", (folder) =>
    served(folder, "vite --host 127.0.0.1 --strictPort --port $CACHELET_PORT", async (port) => {
      const browser = await launch();
      try {
        const context = await browser.newContext();
        const tabs = [await context.newPage(), await context.newPage()];
        for (const tab of tabs) await tab.goto(`http://127.0.0.1:${port}/`);
        await tabs[0].fill("input", "tea <b>");
        await tabs[0].click("button");
        for (const tab of tabs) await tab.getByText("tea <b>").waitFor();
        await tabs[1].reload();
        await tabs[1].getByText("tea <b>").waitFor();
      } finally {
        await browser.close();
      }
    }),
  ));

test("a Node program's tests need no server", () =>
  example("node-tests", async (folder) => assert.match(await shell(folder, "npm test"), /^(?:#|ℹ) pass 2$/m)));
