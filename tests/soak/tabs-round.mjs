// One round of tests/soak/tabs.test.mjs: four tabs share a new database under load, suffer faults, and then clear it.
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { sleep, until } from "../support/wait.mjs";
import { History } from "./tabs-history.mjs";

const TABS = 4;
const FAULTS_PER_ROUND = 8;
const STEP_TIMEOUT_MS = 60_000;

const TIMED_OUT = Symbol("timed out");

async function withTimeout(ms, promise) {
  const timeout = new AbortController();
  const timer = delay(ms, TIMED_OUT, { signal: timeout.signal }).catch(() => {});
  return Promise.race([promise, timer]).finally(() => timeout.abort());
}

/** Turns a step that hangs into an error that names the step. */
async function watched(what, step) {
  const result = await withTimeout(STEP_TIMEOUT_MS, step);
  if (result === TIMED_OUT) throw new Error(`${what} did not finish`);
  return result;
}

class Tab {
  /** The ID of the document that has joined the database. */
  id;

  constructor(page) {
    this.page = page;
  }

  evaluate(work, given) {
    return watched(`${work} with ${JSON.stringify(given)} in ${this.id}`, this.page.evaluate(work, given));
  }

  /** Calls a method of `window.soak` in tabs-page.mjs. */
  call(...call) {
    return this.evaluate(([method, argument]) => window.soak[method](argument), call);
  }

  /** Polls across a navigation, during which an evaluation may fail or get no reply. */
  waitFor(condition, given) {
    const poll = async () => {
      const result = await withTimeout(2000, this.page.evaluate(condition, given)).catch(() => {});
      return result !== TIMED_OUT && result;
    };
    return until(`${condition} in ${this.id}`, poll, { timeoutMs: STEP_TIMEOUT_MS });
  }

  close() {
    return watched(`Closing ${this.id}`, this.page.close());
  }
}

export const CLEARINGS = {
  wipe: (tab) => tab.call("wipe"),
  "Clear-Site-Data": (tab) => tab.evaluate(() => fetch("/sign-out").then(() => {})),
  deleteDatabase: (tab, name) => tab.evaluate((id) => void indexedDB.deleteDatabase(`cachelet:${id}`), name),
};

export class Round {
  history = new History();
  #tabs = [];
  /** Tabs that are frozen or busy, and so cannot be asked anything. */
  #stalled = new Set();
  #browser;
  #random;
  #count;
  #options;

  /** `count` is called with the name of each fault. */
  constructor({ browser, random, count, name, planted }) {
    this.#browser = browser;
    this.#random = random;
    this.#count = count;
    this.#options = { name, planted, stopsWhenCleared: random() < 0.3 };
  }

  async run(clearing) {
    const tabs = this.#tabs;
    await this.#open(0);
    await tabs[0].call("fill");
    while (tabs.length < TABS) await this.#open(tabs.length);
    for (const tab of tabs) await tab.call("start");
    for (let fault = 0; fault < FAULTS_PER_ROUND; fault++) {
      await sleep(this.#random() * 1500);
      await this.#injectFault();
      for (const tab of tabs) await this.#collect(tab);
    }
    await this.#pick(tabs).call("readAll");
    await this.#clear(clearing);
    await this.#checkNothingSurvived();
    await this.#checkNewTab();
    for (const tab of tabs) await tab.close();
  }

  /** Collects what the tabs can still report after a failure, and describes their commands in flight and Web Locks. */
  async diagnose() {
    const ask = async (ms, promise) => {
      const result = await withTimeout(ms, promise).catch(String);
      return result === TIMED_OUT ? "no answer" : result;
    };
    const inspect = async ({ page }) => {
      this.history.add(await page.evaluate(() => window.soak.report()));
      const { inFlight, ...state } = await page.evaluate(() => window.soak.state());
      const locks = await ask(
        3000,
        page.evaluate(async () => JSON.stringify(await navigator.locks.query())),
      );
      return `${JSON.stringify({ ...state, inFlight: inFlight.length, oldest: inFlight[0] })}\n    locks: ${locks}`;
    };
    const states = await Promise.all(this.#tabs.map(async (tab) => `  ${tab.id}: ${await ask(15_000, inspect(tab))}`));
    return states.join("\n");
  }

  #pick(list) {
    return list[Math.floor(this.#random() * list.length)];
  }

  get #responsive() {
    return this.#tabs.filter((tab) => !this.#stalled.has(tab));
  }

  #note(fault, tab) {
    this.history.note(fault, tab.id);
    this.#count(fault);
  }

  async #collect(tab) {
    this.history.add(await tab.call("report"));
  }

  /** Makes a page leave, and collects the report that it sends to the other tabs in its `pagehide` handler. */
  async #leave(tab, fault, leave) {
    const key = await tab.call("nextLastReport");
    await this.#collect(tab);
    this.#note(fault, tab);
    await leave();
    const receiver = this.#responsive.find((other) => other !== tab);
    await receiver.waitFor((name) => window.soak.lastReports.has(name), key);
    this.history.add(await receiver.evaluate((name) => window.soak.lastReports.get(name), key));
  }

  async #open(position) {
    const tab = (this.#tabs[position] = new Tab(await watched("Opening a tab", this.#browser.open("/"))));
    await this.#join(tab);
    return tab;
  }

  async #join(tab) {
    tab.id = await tab.waitFor(() => window.soak?.id);
    // A tab that only reads can use its read cache. A deaf tab is frozen without Cachelet noticing.
    const position = this.#tabs.indexOf(tab);
    const isWriter = position === 0 || (position > 1 && this.#random() < 0.6);
    await tab.call("join", { ...this.#options, isWriter, isDeaf: this.#random() < 0.5 });
  }

  /** Picks the leader more often than the others. */
  async #victim() {
    const tabs = this.#responsive;
    const leads = await Promise.all(tabs.map((tab) => tab.call("isLeader")));
    const leader = tabs[leads.indexOf(true)];
    this.history.note("leads", leader?.id);
    return (this.#random() < 0.6 && leader) || this.#pick(tabs);
  }

  async #injectFault() {
    const tab = await this.#victim();
    // Another tab may fail meanwhile, so that the stalled one misses a failover.
    const meanwhile = async () => this.#random() < 0.3 && this.#injectFault();
    const departures = [
      () => this.#close(tab),
      () => this.#close(tab),
      () => this.#crash(tab),
      () => this.#crash(tab),
      () => this.#navigate(tab, "link"),
      () => this.#navigate(tab, "reload"),
      () => this.#navigate(tab, "back"),
    ];
    const freeze = () => this.#whileFrozen(tab, () => Promise.all([sleep(this.#random() * 3000), meanwhile()]));
    const stalls = [
      () => this.#whileBusy(tab, "busy", 600, meanwhile),
      () => this.#whileBusy(tab, "busy", 600, meanwhile),
      () => this.#whileBusy(tab, "busy for seconds", 3000 + this.#random() * 1000, meanwhile),
      ...(this.#browser.canFreeze ? [freeze, freeze] : []),
    ];
    await this.#pick(this.#stalled.size > 0 ? departures : [...departures, ...stalls])();
  }

  async #replace(tab) {
    const next = await this.#open(this.#tabs.indexOf(tab));
    await next.call("start");
  }

  async #close(tab) {
    if (this.#browser.name === "firefox") {
      // The report from `pagehide` does not always arrive when Firefox closes a tab. A short last report keeps the
      // time until the close short, so that commands are still in flight.
      await this.#collect(tab);
      this.#note("close", tab);
      const report = await tab.call("finalReport");
      await tab.close();
      this.history.add(report);
    } else await this.#leave(tab, "close", () => tab.close());
    await this.#replace(tab);
  }

  async #crash(tab) {
    // Firefox may put several tabs in one process, and the others would lose their histories.
    const processes = await Promise.all(this.#tabs.map(({ page }) => page.process?.() ?? page));
    const own = processes[this.#tabs.indexOf(tab)];
    if (processes.filter((each) => each === own).length > 1) return this.#close(tab);
    this.#note("crash", tab);
    const ready = this.#browser.nextCrashReport();
    tab.page.evaluate(() => void scheduler.postTask(window.soak.awaitCrash)).catch(() => {});
    const { report, response } = await watched(`The last report of ${tab.id}`, ready);
    this.history.add(report);
    await watched(`Crashing ${tab.id}`, tab.page.crash());
    // Firefox would keep the connection open, and allows only six to a host.
    response.end();
    await tab.close();
    await this.#replace(tab);
  }

  async #navigate(tab, kind) {
    const { id } = tab;
    // The task lets the evaluation return first. A timer would be throttled in a hidden tab.
    const go = (url) => void scheduler.postTask(() => (url ? location.assign(url) : location.reload()));
    await this.#leave(tab, kind, () => tab.evaluate(go, { link: `/?${id}`, back: "/away", reload: "" }[kind]));
    await tab.waitFor((old) => document.readyState === "complete" && window.soak?.id !== old, id);
    if (kind === "back") {
      await sleep(this.#random() * 1000);
      await tab.evaluate(() => void scheduler.postTask(() => history.back()));
      if ((await tab.waitFor(() => window.soak?.id)) === id) return this.#count("back, from the back/forward cache");
    }
    await this.#join(tab);
    await tab.call("start");
  }

  async #whileBusy(tab, fault, ms, work) {
    this.#note(fault, tab);
    this.#stalled.add(tab);
    await Promise.all([tab.call("block", ms), work()]);
    this.#stalled.delete(tab);
    this.history.note("no longer busy", tab.id);
  }

  async #whileFrozen(tab, work) {
    this.#stalled.add(tab);
    // Chromium freezes only hidden tabs.
    await watched("Showing a tab", this.#pick(this.#responsive).page.show());
    await tab.waitFor(() => document.hidden);
    this.#note("freeze", tab);
    await watched(`Freezing ${tab.id}`, tab.page.freeze(true));
    await work();
    await watched(`Resuming ${tab.id}`, tab.page.freeze(false));
    this.#stalled.delete(tab);
    this.history.note("resumed", tab.id);
  }

  async #clear(clearing) {
    const clear = () => {
      const tab = this.#pick(this.#responsive);
      this.#note(clearing, tab);
      this.history.beginClearing();
      return CLEARINGS[clearing](tab, this.#options.name);
    };
    if (this.#random() < 0.5) await clear();
    else if (this.#browser.canFreeze && this.#random() < 0.7) await this.#whileFrozen(await this.#victim(), clear);
    else await this.#whileBusy(await this.#victim(), "busy for seconds", 3000, clear);
    for (const tab of this.#tabs) await tab.waitFor(() => window.soak.isCleared());
    await sleep(500);
    for (const tab of this.#tabs) await tab.call("stop");
    for (const tab of this.#tabs) {
      await tab.call("readAll");
      await this.#collect(tab);
    }
  }

  async #checkNothingSurvived() {
    const writes = this.history.records.filter(({ name, generation }) => name !== "get" && generation > 0);
    const written = new Set(writes.map(({ key }) => key));
    for (const tab of this.#tabs) {
      assert.equal((await tab.call("state")).generation, 1, `onCleared must run once in ${tab.id}`);
      const survivors = (await tab.call("keys")).filter((key) => !written.has(key));
      assert.deepEqual(survivors.slice(0, 10), [], "Keys survived the clearing");
    }
    const hasSecret = await this.#tabs[0].evaluate(async () => (await window.soak.storedText()).includes("secret"));
    assert.equal(hasSecret, false, "The store contains a value from before the clearing");
  }

  /** After Clear-Site-Data, a new tab has other Web Locks than the old ones. */
  async #checkNewTab() {
    const tabs = this.#tabs;
    const victim = await this.#victim();
    this.history.note("close, after the workload", victim.id);
    await victim.close();
    await this.#open(tabs.indexOf(victim));
    let count = 0;
    for (const tab of [...tabs, ...tabs]) assert.equal(await tab.call("increment"), ++count);
    await this.#pick(tabs).call("wipe");
    for (const tab of tabs) assert.deepEqual(await tab.call("keys"), []);
  }
}
