// The dashboard on a Durable Object and a cluster in workerd. CACHELET_SCREENSHOTS names a folder for screenshots.
// needs: chromium
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { launch } from "../js/chromium.mjs";
import { startDeployment, TOKEN } from "../support/deployment.mjs";
import { until } from "../support/wait.mjs";

const [deployment, server, browser] = await Promise.all([startDeployment(), startServer(), launch()]);
after(() => Promise.all([deployment.stop(), server.stop(), browser.close()]));

const folder = process.env.CACHELET_SCREENSHOTS;
const screenshot = (page, name) => folder && page.screenshot({ path: `${folder}/${name}.png` });

async function openPage(t, query = "remote") {
  const page = await browser.newPage();
  const [sockets, errors] = [[], []];
  page.on("websocket", (socket) => sockets.push(socket)).on("pageerror", (error) => errors.push(error));
  t.after(() => page.close().then(() => assert.deepEqual(errors, [])));
  await page.clock.install();
  await page.goto(`${server.url}/console/server.html?${query}`);
  async function submit(url, token) {
    await page.fill("#remote-url", url);
    await page.fill("#remote-token", token);
    await page.click("#remote button");
  }
  return { page, sockets, submit, shows: (text) => page.getByText(text).first().waitFor() };
}

test("a link cannot choose the host, and invalid input is explained", async (t) => {
  const { url } = deployment.database("object");
  const { page, sockets, submit, shows } = await openPage(t, `remote=${encodeURIComponent(url)}`);
  assert.equal(await page.inputValue("#remote-url"), "");
  await submit(`${url}&_token=x`, "");
  await shows("Remove the credentials");
  assert.equal(sockets.length, 0);
  await submit(url, "mistyped");
  await shows("the token was refused");
  await screenshot(page, "dialog");
});

for (const kind of ["object", "cluster"]) {
  test(`${kind}: the dashboard browses keys, saves no token, and disconnects when idle`, async (t) => {
    const { url, peer } = deployment.database(kind);
    await peer("MSET", ...Array.from({ length: 60 }, (_, at) => [`key:${at}`, at]).flat());
    await peer("HSET", "cart", "apples", "three");
    const { page, sockets, submit, shows } = await openPage(t);
    await submit(url.replace("ws", "http"), TOKEN);
    await shows("Keys 1–50 of 61.");
    await page.fill("#line", "SET added 1");
    await page.press("#line", "Enter");
    await shows("Keys 1–50 of 62.");
    await screenshot(page, kind);
    await page.getByLabel("Open cart").click();
    await page.getByRole("cell", { name: "three" }).waitFor();
    await page.click("#tab-slow");
    await shows("On Cloudflare, slow commands are not detected");
    await screenshot(page, `${kind}-slow`);
    await page.click("#tab-memory");
    await shows("used_memory_human");
    const saved = await page.evaluate("JSON.stringify([localStorage, sessionStorage, document.cookie, location.href])");
    assert.ok(![saved, ...sockets.map((socket) => socket.url())].join().includes(TOKEN));

    await page.clock.fastForward("06:00");
    await shows("Disconnected while idle");
    await until(() => sockets.every((socket) => socket.isClosed()));
    const { length } = sockets;
    await page.clock.runFor(20_000);
    assert.equal(sockets.length, length);
    await page.click("#tab-keys");
    await shows("Back to keys");
  });
}
