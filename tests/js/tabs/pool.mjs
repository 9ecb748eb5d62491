// Reuses tabs between tests, because reloading a tab takes less than half the CPU time of opening a new one.
import { name } from "../browser.mjs";
import { sleep } from "../../support/wait.mjs";

/** Playwright reports every Chromium tab as visible. In other browsers, a reused tab would be hidden unlike a new one. */
const MAX_IDLE_TABS = name === "chromium" ? 5 : 0;

const RELOAD_TIMEOUT_MS = 5_000;
const CLOSE_TIMEOUT_MS = 2_000;

export class TabPool {
  #context;
  #idle = [];

  constructor(context) {
    this.#context = context;
  }

  /** Opens a new tab. */
  async open(url) {
    const page = await this.#context.newPage();
    page.on("pageerror", (error) => console.log(`page: ${error.stack ?? error}`));
    await page.goto(url);
    return page;
  }

  /** Returns a tab with a document that no test has used. */
  async take(url) {
    const page = this.#idle.pop();
    if (!page) return this.open(url);
    if (page.url() !== url) await page.goto(url);
    return page;
  }

  /** Destroys the documents of these tabs. A tab that has crashed or hangs is not reused. */
  async release(pages) {
    const kept = pages.filter((page) => !page.isClosed?.()).slice(0, MAX_IDLE_TABS - this.#idle.length);
    const release = async (page) => {
      try {
        if (kept.includes(page)) {
          await page.reload({ timeout: RELOAD_TIMEOUT_MS });
          return void this.#idle.push(page);
        }
      } catch {
        // The tab is closed below.
      }
      await Promise.race([page.close(), sleep(CLOSE_TIMEOUT_MS)]).catch(() => {});
    };
    await Promise.all(pages.map(release));
  }
}
