// The playground's views of eviction, failover and consumer groups in Chromium, on a phone and on a desktop.
// CACHELET_SCREENSHOT=folder saves a picture of each.
// needs: chromium
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { startServer } from "../clients/_server.mjs";
import { barriers } from "./accessibility.mjs";
import { launch } from "../js/chromium.mjs";

let server;
let browser;

before(async () => {
  server = await startServer();
  browser = await launch();
});

after(async () => {
  await browser?.close();
  await server?.stop();
});

for (const [width, height, colorScheme] of [
  [360, 640, "light"],
  [1280, 720, "dark"],
])
  test(`the views at ${width} px`, async (t) => {
    const context = await browser.newContext({
      viewport: { width, height },
      colorScheme,
      reducedMotion: "reduce",
      permissions: ["clipboard-read", "clipboard-write"],
    });
    t.after(() => context.close());
    context.setDefaultTimeout(60_000);
    const page = await context.newPage();
    const errors = [];
    page.on("pageerror", (error) => errors.push(error.message));
    await page.goto(`${server.url}/console/#sandbox`);
    await page.waitForSelector("#figures:not(:empty)", { state: "attached" });

    const view = page.locator("#view");
    const press = (name) => page.getByRole("button", { name, exact: true }).press("Enter");
    const showTab = (name) => page.getByRole("tab", { name }).click();
    const type = async (...lines) => {
      for (const line of lines) {
        await page.fill("#line", line);
        await page.press("#line", "Enter");
      }
    };
    const openLesson = async (id, title) => {
      await page.selectOption("#lesson", id);
      await page.locator("#task h2", { hasText: title }).waitFor();
    };
    const inspect = async (name) => {
      const folder = process.env.CACHELET_SCREENSHOT;
      if (folder) await page.screenshot({ path: `${folder}/${width}-${name}.png` });
      assert.deepEqual(await barriers(page, ["#view", "#time"]), []);
      assert.ok(await view.evaluate((element) => element.scrollWidth <= element.clientWidth), "It scrolls sideways");
    };

    await t.test("eviction shows the order of the keys, the samples and the victim", async () => {
      await openLesson("10-lru", "LRU");
      await type("TOUCH page:1 page:2 page:3");
      await showTab("Memory");
      assert.match(await view.locator(".ranking tr").last().innerText(), /page:3\s+0 s/);
      await inspect("ranking");
      await type("", "80x SET <b>#</b> @10kb");
      const victim = await view.locator(".evictions h3 code").innerText();
      assert.ok((await view.locator(".victim").first().innerText()).startsWith(`${victim} evicted`));
      assert.match(await view.locator(".ranking tr").last().innerText(), /^page:3/);
      assert.ok((await view.innerText()).includes("<b>"));
      assert.match(await view.innerText(), /\b(\d+) keys, (\d+) evicted[^]*Eviction \2:[^]*\b\1 candidates/);
      await inspect("eviction");
    });

    await t.test("policies are compared on request", async () => {
      assert.equal(await view.locator(".comparison table").count(), 0);
      await view.getByText("Compare policies").press("Enter");
      const crawl = await view.locator(".comparison tbody", { hasText: "crawler" }).innerText();
      assert.match(crawl, /\b0 of 20 popular[^]*20 of 20 popular[^]*(1[89]|20) of 20 popular/);
      await inspect("comparison");
    });

    await t.test("a stream shows its groups and pending entries", async () => {
      await openLesson("19-streams", "Pub/Sub");
      await type("3x XADD log * text hi", "XGROUP CREATE log <i>w</i> 0");
      await type("2x XREADGROUP GROUP <i>w</i> w# COUNT 1 STREAMS log >");
      await press("More controls");
      await press("+1 min");
      await showTab("Keys");
      const group = view.locator(".consumer-group");
      assert.match(await group.innerText(), /<i>w<\/i> 2 pending · 1 not delivered yet[^]*-1\s+w2\s+60 s\s+1/);
      await group.scrollIntoViewIfNeeded();
      await inspect("groups");
    });

    await t.test("a JSON document is a tree whose branches stay open", async () => {
      await openLesson("06a-json", "JSON");
      const many = JSON.stringify(Array.from({ length: 250 }, (_, at) => at));
      await type(`JSON.SET a $ '{"2":1.0,"1":18446744073709551615,"<b>":"<i>\\"]","none":{},"many":${many}}'`);
      await showTab("Keys");
      const tree = view.locator(".json-tree").first();
      assert.match(await tree.innerText(), /"2" 1\.0\s+"1" 18446744073709551615\s+"<b>" "<i>\\"\]"\s+none {}/);
      const range = tree.locator("summary", { hasText: "200 … 249" });
      await range.press("Enter");
      await type("FT.SEARCH index word");
      await page.locator("#log").getByText("Cachelet does not support search").waitFor({ state: "attached" });
      await showTab("Keys");
      assert.equal(await tree.getByTitle("$.many[249]").innerText(), "249 249");
      await range.press("Enter");
      await inspect("json");
    });

    await t.test("a moving slot is labelled", async () => {
      await openLesson("22-resharding", "Resharding");
      await page.click("#console-b");
      await type("CLUSTER SETSLOT 14374 IMPORTING $C");
      await page.click("#console-c");
      await type("CLUSTER SETSLOT 14374 MIGRATING $B");
      await showTab("Servers");
      await view.getByText("Slot 14374 is moving from C to B. C is migrating and has 2 keys.").waitFor();
      await inspect("migration");
    });

    await t.test("a failover is stepped through, and survives a reload and a share link", async () => {
      await openLesson("20-failover", "Sentinel");
      await showTab("Servers");
      await press("Kill M");
      const latest = view.locator(".timeline li").first();
      for (let presses = 0; !/voted/.test(await latest.innerText()); presses++) {
        assert.ok(presses < 10);
        await press("Next event");
      }
      await view.evaluate((element) => (element.scrollTop = 0));
      const [picture, frame] = [await view.locator(".plan").boundingBox(), await view.boundingBox()];
      assert.ok(
        picture.height >= 100 && picture.y + picture.height <= frame.y + frame.height,
        "The picture is cropped",
      );
      await inspect("failover");

      const timeline = () => view.locator(".timeline:has(li)").textContent();
      const expected = await timeline();
      await page.locator("#share").dispatchEvent("click");
      await page.getByText("Link copied").waitFor({ state: "attached" });
      const link = await page.evaluate(() => navigator.clipboard.readText());
      await page.reload();
      assert.equal(await timeline(), expected);
      await press("More controls");
      await press("+10 s");
      assert.notEqual(await timeline(), expected);
      await page.goto(link);
      await press("Run them");
      await view.getByText("promoted R1").waitFor({ state: "detached" });
      assert.equal(await timeline(), expected);
    });

    assert.deepEqual(errors, []);
  });
