// The Code tab, the request view and the design exercise in Chromium. CACHELET_SCREENSHOT=folder saves pictures.
// needs: chromium
import assert from "node:assert/strict";
import { after, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { launch } from "../js/chromium.mjs";
import { barriers } from "./accessibility.mjs";
import { layoutFaults, runCode, startCode } from "./editor.mjs";
import { lessonOf } from "./lessons/play.mjs";

const [server, browser] = await Promise.all([startServer(), launch()]);
after(() => Promise.all([browser.close(), server.stop()]));

async function visit(t, id, options) {
  const page = await browser.newPage(options);
  page.setDefaultTimeout(60_000);
  const errors = [];
  page.on("pageerror", (error) => errors.push(error.message));
  t.after(() => page.close().then(() => assert.deepEqual(errors, [])));
  const open = async (lesson) => {
    await page.goto(`${server.url}/console/#lesson=${lesson}`);
    await page.locator("#task h2", { hasText: lessonOf(lesson).title }).waitFor();
  };
  await open(id);
  const type = async (line) => {
    await page.fill("#line", line);
    await page.press("#line", "Enter");
  };
  return { page, open, type, press: (name) => page.getByRole("button", { name, exact: true }).click() };
}

test("JavaScript at the prompt is offered, and a run survives a reload and is undone as a whole", async (t) => {
  const { page, type, press } = await visit(t, "01-counters");
  await type('redis.set("user:1:name", "Alice")');
  await press("Run as JavaScript");
  await page.locator(".praise").waitFor();
  await runCode(page, 'await redis.incr("n"); await sleep(5); await redis.incr("n")');
  await page.reload();
  await page.locator("#log").getByText("(integer) 2").waitFor();
  await press("Undo");
  assert.equal(await page.textContent("#log"), "js> SET user:1:name AliceOK");
  await page.click("#tab-code");
  await page.locator(".cm-content", { hasText: "sleep(5)" }).press("Control+a");
  await page.keyboard.type("redis.zpopm");
  await page.getByRole("option", { name: "zpopmin", exact: true }).waitFor();
});

test("a program that was blocked before a reload pops nothing after it", async (t) => {
  const { page, type } = await visit(t, "01-counters");
  await startCode(page, 'redis.blpop("q", 0)');
  await page.getByText("Waiting for Redis").waitFor();
  await type("PING");
  await page.reload();
  await type("RPUSH q kept");
  await page.locator(".key", { hasText: "kept" }).waitFor();
});

test("the header agrees with the Memory tab, and a reload selects a server that is up", async (t) => {
  const { page, open, press } = await visit(t, "10-lru");
  const usage = async (selector) => /[\d.]+ .B used/.exec(await page.textContent(selector))[0];
  assert.equal(await usage("#figures"), await usage("#view"));
  await open("20-failover");
  await press("More controls");
  await press("Kill M");
  await page.reload();
  await page.locator('#console-r1[aria-pressed="true"]').waitFor();
  assert.deepEqual([await page.locator(".watch").count(), await page.locator(".watch.lost").count()], [9, 3]);
});

test("with reduced motion, requests wait for Step", async (t) => {
  const { page, press } = await visit(t, "07a-round-trips", { reducedMotion: "reduce" });
  await press("Compare");
  assert.match(await page.getAttribute("request-flow svg", "aria-label"), /done in 10 ms.*done in 1 ms/);
  await press("Step");
  assert.equal(await page.locator(".packet.request").count(), 11);
});

for (const [width, colorScheme] of [
  [360, "dark"],
  [1280, "light"],
])
  test(`the views work and are accessible at ${width} pixels, ${colorScheme}`, async (t) => {
    const { page, open, type, press } = await visit(t, "08c-stampede", {
      viewport: { width, height: 720 },
      colorScheme,
    });
    const inspect = async (name) => {
      const folder = process.env.CACHELET_SCREENSHOT;
      if (folder) await page.screenshot({ path: `${folder}/${width}-${colorScheme}-${name}.png` });
      assert.deepEqual(await barriers(page, ["#view", "#tabs"]), []);
      assert.ok(await page.locator("#view").evaluate((view) => view.scrollWidth <= view.clientWidth), name);
    };
    await press("+1 min");
    await press("Send burst");
    await page.locator("request-flow .overloaded").waitFor();
    await page.getByText("events as text").click();
    await inspect("stampede");

    await open("18a-lock-challenge");
    const { starter, code } = lessonOf("18a-lock-challenge");
    assert.equal((await runCode(page, starter)).status, "Test 3 of 7 failed.");
    assert.match(await page.textContent(".failure .sequence ol"), /Client 2 to Redis: SET .* Reply: \(nil\)/);
    assert.deepEqual(await page.evaluate(layoutFaults), []);
    await inspect("challenge");
    assert.match((await runCode(page, `${code}\n}`)).status, /Unexpected \} \(line \d+, column 1\)/);
    assert.equal(await page.textContent(".cm-errorLine"), "}");
    await runCode(page, code);
    await page.reload();
    await press("Finish");

    await open("01-counters");
    for (const _ of lessonOf("01-counters").steps) await press("Skip");
    await press("Run this example");
    await page.locator(".output", { hasText: "11" }).waitFor();
    await inspect("example");

    await open("24-ticket-sale");
    await type("HSET design cart string ranking zset eviction allkeys-lru persistence none confirm master");
    await page.click("#tab-design");
    await page.getByLabel("Topology").selectOption("cluster");
    await press("Partition");
    await page.getByText("The partition lost 3").waitFor();
    await inspect("design");
  });

test("code that was replaced can be restored after a reload, and unsaved code is announced", async (t) => {
  const { page, type, press } = await visit(t, "01-counters");
  await runCode(page, "// my work");
  await type('redis.get("a")');
  await press("Run as JavaScript");
  await page.locator(".cm-content", { hasText: "redis.get" }).waitFor();
  await press("Reset code");
  await page.reload();
  await page.click("#tab-code");
  for (const source of ['redis.get("a")', "// my work"]) {
    await press("Earlier code");
    assert.equal(await page.textContent(".cm-content"), source);
  }
  await runCode(page, 'redis.auth("secret")');
  await page.getByText("A reload will lose this code").waitFor();
});
