// The dashboard's largest keys, hottest keys, history and backup status, on a server and in workerd.
// needs: chromium
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { launch } from "../js/chromium.mjs";
import { startDeployment, TOKEN } from "../support/deployment.mjs";
import { until } from "../support/wait.mjs";
import { barriers } from "./accessibility.mjs";

const [deployment, server, browser] = await Promise.all([
  startDeployment({}, "cacheletHistory = true;"),
  startServer(),
  launch(),
]);
after(() => Promise.all([deployment.stop(), server.stop(), browser.close()]));

/** Opens the dashboard of a deployment, or else of the server. `rewrite` changes the text of the server's messages. */
async function openDashboard(t, url, rewrite) {
  const page = await browser.newPage({ viewport: { width: 360, height: 740 } });
  const errors = [];
  const sent = [];
  const sockets = [];
  page.on("pageerror", (error) => errors.push(error));
  page.on("websocket", (socket) => {
    sockets.push(socket);
    socket.on("framesent", ({ payload }) => sent.push(String(payload)));
  });
  t.after(() => page.close().then(() => assert.deepEqual(errors, [])));
  if (rewrite)
    await page.routeWebSocket(/./, (client) =>
      client.connectToServer().onMessage((message) => client.send(Buffer.from(rewrite(String(message))))),
    );
  await page.clock.install();
  await page.goto(`${server.url}/console/server.html${url ? "?remote" : ""}`);
  if (url) {
    await page.fill("#remote-url", url);
    await page.fill("#remote-token", TOKEN);
    await page.click("#remote button");
  }
  const shows = (text) => page.locator("#view").getByText(text).first().waitFor();
  const press = (name) => page.getByRole("button", { name, exact: true }).click();
  const count = (text) => sent.filter((message) => message.includes(text)).length;
  await page.getByText("Connected.").waitFor();
  return {
    page,
    sockets,
    shows,
    press,
    count,
    async openView(tab, view) {
      await page.click(`#tab-${tab}`);
      await press(view);
    },
    /** Resolves after the page has refreshed its view by itself. */
    async poll() {
      const before = count("everything");
      await until(() => page.clock.runFor(2000).then(() => count("everything") > before + 1));
    },
    names: (table) => page.locator(`#${table} tbody th`).allInnerTexts(),
    async isUsable() {
      assert.deepEqual(await barriers(page, ["#view", "#top"]), []);
      assert.ok(await page.locator("#view").evaluate((view) => view.scrollWidth <= view.clientWidth));
    },
  };
}

/** Sets 30 keys of increasing size, and returns the names of the 25 largest. */
async function fillSizes(peer) {
  await peer("MSET", ...Array.from({ length: 30 }, (_, at) => [`key:${at}`, "x".repeat(1000 * (at + 1))]).flat());
  return Array.from({ length: 25 }, (_, at) => `key:${29 - at}`);
}

for (const kind of ["object", "cluster"]) {
  test(`${kind}: the largest keys are found on request, and open in the inspector`, async (t) => {
    const { url, peer } = deployment.database(kind);
    const expected = await fillSizes(peer);
    const odd = `<img src=x>${"y".repeat(300)}`;
    await peer("HSET", odd, "field", "x".repeat(50_000));
    const { page, openView, press, shows, names, count, poll, isUsable } = await openDashboard(t, url);
    await page.click("#tab-keys");
    await shows("Keys 1–31 of 31.");
    await openView("keys", "Largest");
    await shows("Start scan");
    const scans = count("SCAN");
    await poll();
    assert.equal(count("SCAN"), scans);
    await press("Start scan");
    await shows("Scan complete.");
    assert.deepEqual(await names("largest"), [`${odd.slice(0, 100)}…`, ...expected.slice(0, 24)]);
    await isUsable();
    await page.locator("#largest button").first().press("Enter");
    await shows("Fields 1–1 of 1.");
    await page.locator("#back:focus").press("Enter");
    await page.locator("#largest-0:focus").waitFor();
  });

  test(`${kind}: the hottest keys are tracked for a limited time, and another client's session is kept`, async (t) => {
    const { url, peer } = deployment.database(kind);
    const expected = await fillSizes(peer);
    await peer("HOTKEYS", "START", "METRICS", 1, "NET");
    await peer("GET", "key:3");
    const { page, openView, press, shows, names, count, poll, isUsable } = await openDashboard(t, url);
    await openView("keys", "Hottest");
    await shows("Tracking… Started elsewhere.");
    assert.equal((await names("hot-net"))[0], "key:3");
    await press("Stop");
    await press("Cancel");
    await poll();
    assert.equal(count("STOP"), 0);
    await press("Stop");
    await press("Run command");
    await press("Track for 60 s");
    await page.getByRole("alertdialog").getByText("Discards the results").waitFor();
    await press("Run command");
    await page.getByText("Tracking…", { exact: true }).waitFor();
    assert.equal(count("START"), count("DURATION"));

    for (const key of expected.slice(0, 8)) await peer("GET", key);
    await press("Stop");
    await shows("Tracking has ended.");
    assert.deepEqual(await names("hot-net"), expected.slice(0, 8));
    assert.ok(!(await page.innerText("#view")).includes("CPU"));
    await isUsable();
    const readings = count("HOTKEYS");
    await poll();
    assert.equal(count("HOTKEYS"), readings);
    await press("Open key:29");
    await shows("of 30,000");
  });

  test(`${kind}: the history is read once, and has the lookups of all shards`, async (t) => {
    const { url, peer } = deployment.database(kind);
    const { page, openView, press, shows, count, poll, isUsable } = await openDashboard(t, url);
    await page.click("#tab-keys");
    await shows("No keys.");
    await openView("charts", "Live");
    const keys = await fillSizes(peer);
    await peer("MGET", ...keys.slice(0, 15), "a", "b", "c", "d", "e");
    await press("History");
    await page.locator("figure", { hasText: /Hit ratio\s+75%/ }).waitFor();
    await shows("15 hits");
    await shows("30 keys");
    for (const range of ["2 days", "30 days"]) {
      await press(range);
      await isUsable();
    }
    await poll();
    assert.equal(count("history"), 1);
  });
}

test("a scan continues after a cluster's socket has reached the limit on subrequests", async (t) => {
  const limited = await startDeployment({ plan: "free" });
  t.after(() => assert.rejects(limited.stop(), /subrequest 1001/));
  const { url, peer } = limited.database("cluster", 40);
  const expected = await fillSizes(peer);
  const { page, sockets, openView, shows, names } = await openDashboard(t, url);
  await openView("keys", "Largest");
  const { length } = sockets;
  while (sockets.length === length) {
    await page.click("#scan");
    await shows("Scan complete.");
    assert.deepEqual(await names("largest"), expected);
  }
});

test("a server ranks keys by CPU time too, and has no history", async (t) => {
  const { page, openView, press, shows, names } = await openDashboard(t);
  await openView("keys", "Hottest");
  await press("Track for 60 s");
  await shows("Tracking…");
  await page.click("#console-a");
  await page.fill("#line", "SETRANGE busy 5000000 x");
  await page.press("#line", "Enter");
  await page.locator("#log").getByText("5000001").waitFor();
  await page.click("#tab-keys");
  await shows("By CPU time");
  assert.deepEqual(await names("hot-cpu"), ["busy"]);
  await openView("charts", "History");
  await shows("Only Durable Objects keep a history.");
});

test("a failed backup is shown in every view, and missing features are explained", async (t) => {
  const backups = "backup_last_status:err\r\nbackup_last_success_time:0\r\nbackup_last_error:<b>R2</b> is down\r\n";
  function rewrite(message) {
    if (/^[*$]-1\r\n$/.test(message)) return "-ERR unknown command 'HOTKEYS'\r\n";
    if (!message.includes("# Persistence")) return message.replace("history_enabled:1", "history_enabled:0");
    return message.replace(/^\$(\d+)\r\n/, (_, length) => `$${Number(length) + backups.length}\r\n${backups}`);
  }
  const { page, openView, shows, isUsable } = await openDashboard(t, deployment.database("object").url, rewrite);
  await page.getByRole("alert").getByText("The last backup failed: <b>R2</b> is down").waitFor();
  await page.click("#tab-memory");
  await shows("none yet");
  await openView("keys", "Hottest");
  await shows("This database has no HOTKEYS command.");
  await openView("charts", "History");
  await shows("cacheletHistory = true;");
  await isUsable();
});
