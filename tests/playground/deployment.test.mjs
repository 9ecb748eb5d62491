// The dashboard on a server, and on a Durable Object and a cluster in workerd.
// CACHELET_SCREENSHOTS names a folder for screenshots.
// needs: chromium
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { launch } from "../js/chromium.mjs";
import { startDeployment, TOKEN } from "../support/deployment.mjs";
import { until } from "../support/wait.mjs";
import { barriers } from "./accessibility.mjs";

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
  const shows = (text) => page.getByText(text).first().waitFor();
  async function type(line) {
    await page.fill("#line", line);
    await page.press("#line", "Enter");
  }
  async function recall() {
    await page.press("#line", "ArrowUp");
    return page.inputValue("#line");
  }
  const paste = (text) =>
    page.locator("#line").evaluate((line, pasted) => {
      const clipboardData = new DataTransfer();
      clipboardData.setData("text/plain", pasted);
      line.dispatchEvent(new ClipboardEvent("paste", { clipboardData, cancelable: true }));
    }, text);
  return { page, sockets, submit, shows, type, recall, paste, question: page.getByRole("alertdialog") };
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

test("the sandbox never asks, and its history reaches no real database", async (t) => {
  const { page, submit, shows, type, recall } = await openPage(t);
  const [first, second] = [deployment.database("object").url, deployment.database("object").url];
  async function visit(url) {
    await page.goto(`${server.url}/console/server.html${url ? "?remote" : ""}#try=FLUSHALL`);
    if (url) await submit(`${url}&key=in-the-url`, TOKEN);
    await shows("Connected.");
    assert.equal(await page.inputValue("#line"), "");
  }
  await page.goto(`${server.url}/console/#sandbox`);
  await type("FLUSHALL");
  await page.locator("#log").getByText("OK", { exact: true }).waitFor();
  for (const [at, url] of [first, undefined, second].entries()) {
    await visit(url);
    assert.equal(await recall(), "");
    await type(`GET ${at}`);
    if (url) await type(`ECHO ${TOKEN}`);
    await page.goto("about:blank");
  }
  await visit(first);
  assert.equal(await recall(), "GET 0");
  await visit();
  assert.equal(await recall(), "GET 1");
  const saved = await page.evaluate("JSON.stringify(localStorage)");
  assert.ok(!saved.includes(TOKEN) && !saved.includes("in-the-url"));
  await page.goto(`${server.url}/console/#sandbox`);
  await until(async () => (await recall()) === "FLUSHALL");
});

for (const kind of ["server", "object", "cluster"]) {
  test(`${kind}: the target is marked, and only Run confirms a destructive command or a paste`, async (t) => {
    const url = kind === "server" ? server.url : deployment.database(kind).url;
    const { page, submit, shows, type, paste, question } = await openPage(t, kind === "server" ? "" : "remote");
    if (kind !== "server") await submit(url, TOKEN);
    await shows("Connected.");
    const { host } = new URL(url);
    const name = url.split("://")[1];
    assert.ok((await page.textContent("#live")).includes(name));
    assert.ok((await page.title()).startsWith(`LIVE ${name.split("?")[0]}`));
    assert.equal(await page.textContent("#mark"), `live:${host}>`);

    await type("SET user:ada:cart 1");
    await type("SET user:bob:cart 1");
    await shows("Keys 1–2 of 2.");
    await page.getByLabel("Key name or pattern").fill("ada");
    await page.getByRole("button", { name: "Find" }).click();
    await shows("Matches 1–1 of 1.");
    await page.getByLabel("Open user:ada:cart").waitFor();

    await page.fill("#line", '"flushAll"');
    await page.keyboard.down("Enter");
    await question.getByText(name).waitFor();
    for (let repeats = 0; repeats < 5; repeats++) await page.keyboard.down("Enter");
    await page.keyboard.up("Enter");
    assert.ok(await question.isVisible());
    assert.deepEqual(await barriers(page), []);
    await screenshot(page, `${kind}-question`);
    await page.keyboard.press("Enter");
    await shows('Cancelled, and not sent: "flushAll"');
    await page.locator("#line:focus").waitFor();

    const batch = "SET pasted <b>1</b>\nDEL user:bob:cart\n";
    await paste(batch);
    await question.getByText("SET pasted <b>1</b>").waitFor();
    await question.getByRole("button", { name: "Cancel" }).click();
    await shows("Nothing in the paste was sent.");
    await paste("DBSIZE\nEXISTS pasted\n");
    await shows("(integer) 2");
    await shows("(integer) 0");
    await paste(batch);
    await question.getByRole("button", { name: "Run 2 commands" }).click();
    await shows("(integer) 1");

    for (const line of ["RPUSH q job", "SET q 1"]) await type(line);
    await question.getByText("Replaces an existing list with a string").waitFor();
    await question.getByRole("button", { name: "Cancel" }).click();
    await shows("Cancelled, and not sent: SET q 1");

    // The previous answer must not carry over.
    await type("FLUSHDB");
    await question.waitFor();
    await page.keyboard.press("Escape");
    await shows("Cancelled, and not sent: FLUSHDB");
    await type("GET pasted");
    await shows('"<b>1</b>"');
    await type("FLUSHALL");
    await question.getByRole("button", { name: "Run command" }).click();
    await shows("No matches.");
  });
}

test("a question names the database, and closes with its connection", async (t) => {
  const { url, peer } = deployment.database("object");
  await peer("SET", "kept", "1");
  const { page, submit, shows, type, question } = await openPage(t);
  await submit(url, TOKEN);
  for (const line of ["SELECT 3", "MULTI"]) await type(line);
  await page.locator("#mark", { hasText: "[3](TX)>" }).waitFor();
  await type("FLUSHDB");
  await question.getByText("Console A, database 3, queued until EXEC").waitFor();
  await page.clock.fastForward("06:00");
  await shows("Cancelled, and not sent: FLUSHDB");
  assert.equal(await peer("GET", "kept"), "1");
});

test("the prompt takes no input before the target is known", async (t) => {
  const { page } = await openPage(t);
  await page.locator("#remote[open]").waitFor();
  for (let presses = 0; presses < 3; presses++) await page.keyboard.press("Escape");
  assert.ok(await page.isVisible("#remote"));
  assert.ok(await page.isDisabled("#line"));
});
