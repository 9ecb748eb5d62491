// Completes every playground lesson with the keyboard alone in Chromium, using the lessons' own solutions: on a
// desktop, where axe-core checks each lesson, and on a phone that is offline.
// needs: chromium
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { NAMED } from "../../www/learn/machine.js";
import { startServer } from "../clients/_server.mjs";
import { barriers } from "./accessibility.mjs";
import { launch } from "../js/chromium.mjs";
import { lessons } from "./lessons/play.mjs";

/** Generous, because machines may be slow. */
const TIMEOUT_MS = 120_000;
/** The buttons that advance the clock, with their seconds, largest first. */
const CLOCK = [
  [3600, "+1 h"],
  [60, "+1 min"],
  [10, "+10 s"],
];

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

/** Runs in the page. A step whose text is taller than the panel must start at its top. */
function isStepInView() {
  const [panel, step] = ["#task", ".steps .now"].map((one) => document.querySelector(one).getBoundingClientRect());
  const { bottom } = [...document.querySelectorAll(".now :is(.ask, .tell)")].at(-1).getBoundingClientRect();
  return step.top >= panel.top && (bottom <= panel.bottom || step.top < panel.top + 10);
}

/** A user who has only a keyboard. */
class Learner {
  constructor(page) {
    this.page = page;
  }

  /** Presses `key`, Tab or Shift+Tab, until the element has the focus. */
  async reach(selector, key = "Tab") {
    const isThere = () => this.page.evaluate((selector) => document.activeElement.matches(selector), selector);
    for (let presses = 0; !(await isThere()); presses++) {
      assert.ok(presses < 60, `${key} does not reach ${selector}`);
      await this.page.keyboard.press(key);
    }
  }

  async press(selector, key) {
    await this.reach(selector, key);
    await this.page.keyboard.press("Enter");
  }

  async choose(console) {
    const button = `#console-${console.toLowerCase()}`;
    if ((await this.page.getAttribute(button, "aria-pressed")) !== "true") await this.press(button, "Shift+Tab");
  }

  async runCode(source) {
    await this.press("#tab-code");
    await this.page.locator(".cm-content").waitFor();
    await this.reach(".cm-content");
    await this.page.keyboard.press("Control+a");
    await this.page.keyboard.insertText(source);
    await this.page.keyboard.press("Control+Enter");
  }

  /** Performs one line of a solution. */
  async perform(line) {
    const [, console = "A", bare] = NAMED.exec(line);
    // Solutions write controls in lower case, and commands in upper case.
    const [, control, what] = /^([a-z]+)\b ?(.*)$/.exec(bare) ?? [];
    if (control === "wait") {
      let left = Number(what);
      for (const [size, name] of CLOCK) {
        for (; left >= size || (left > 0 && size === 10); left -= size)
          await this.press(`#time button[data-name="${name}"]`);
      }
    } else if (control) {
      // A server's controls are shown only while its console is selected.
      if (what) await this.choose(what);
      await this.press(`#time button[data-name="${control}"]`);
    } else {
      await this.choose(console);
      await this.reach("#line", "Shift+Tab");
      await this.page.keyboard.insertText(bare);
      await this.page.keyboard.press("Enter");
    }
  }

  /** Completes a lesson and opens the next one, if any. `look` is called after the first step is solved. */
  async learn(lesson, look = async () => {}) {
    const { page } = this;
    await page.locator("#task h2", { hasText: lesson.title }).waitFor();
    for (const [at, step] of lesson.steps.entries()) {
      await page.locator(`.steps .now[data-step="${at + 1}"]`).waitFor();
      assert.ok(await page.evaluate(isStepInView), `${lesson.id}, step ${at + 1} opens out of sight`);
      const code = lesson.challenge ? lesson.code : step.code;
      if (code) await this.runCode(code);
      else for (const line of step.solutions[0]) await this.perform(line);
      const praise = page.locator(".praise");
      await praise
        .waitFor()
        .catch(async () =>
          assert.fail(
            `${lesson.id}, step ${at + 1} is not done after ${step.solutions[0].join(" ; ")}:\n${await page.innerText("body")}`,
          ),
        );
      if (at === 0) await look();
      // Both Enter at the prompt and the button continue to the next step.
      if (await page.evaluate(() => document.activeElement.id === "line")) await page.keyboard.press("Enter");
      else await this.press(".praise button", "Shift+Tab");
    }
    await page.locator("#notes:focus").waitFor();
    assert.equal(
      await page.evaluate(() => document.documentElement.scrollWidth > innerWidth),
      false,
      `${lesson.id} scrolls sideways`,
    );
    if (lesson !== lessons.at(-1)) await this.press("#task button.main");
  }
}

/** Opens the first lesson from the home page. */
async function begin(page) {
  await page.waitForSelector("#figures:not(:empty)", { state: "attached" });
  const learner = new Learner(page);
  await learner.press("#continue");
  return learner;
}

test("every lesson can be completed by keyboard on a desktop, and is accessible in light and dark mode", async () => {
  const context = await browser.newContext({ viewport: { width: 1280, height: 720 }, reducedMotion: "reduce" });
  context.setDefaultTimeout(TIMEOUT_MS);
  const page = await context.newPage();
  const faults = [];
  page.on("pageerror", (error) => faults.push(error.message));
  await page.goto(`${server.url}/console/`);
  const learner = await begin(page);
  const found = {};
  for (const [at, lesson] of lessons.entries()) {
    // Lessons alternate between light and dark mode. page.test.mjs checks each kind of view in both.
    await page.emulateMedia({ colorScheme: at % 2 === 0 ? "light" : "dark" });
    await learner.learn(lesson, async () => {
      const all = await barriers(page, ["#task", "#view", "#time"]);
      if (all.length > 0) found[lesson.id] = all;
    });
  }
  assert.deepEqual(found, {});
  assert.deepEqual(faults, []);
  assert.equal(await page.locator("#lesson option", { hasText: "✓" }).count(), lessons.length);
  await context.close();
});

test("every lesson can be completed by keyboard on a phone that is offline", async () => {
  const context = await browser.newContext({ viewport: { width: 360, height: 640 }, reducedMotion: "reduce" });
  context.setDefaultTimeout(TIMEOUT_MS);
  const first = await context.newPage();
  await first.goto(`${server.url}/console/`);
  await first.evaluate(() => navigator.serviceWorker.ready);
  await first.close();
  await server.stop();
  const page = await context.newPage();
  await page.goto(`${server.url}/console/`);
  const learner = await begin(page);
  for (const lesson of lessons) await learner.learn(lesson);
  await context.close();
});
