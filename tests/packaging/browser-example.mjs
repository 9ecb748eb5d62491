// Uses examples/browser in Chromium, as a visitor would. examples.test.mjs installs and type-checks it.
import { strict as assert } from "node:assert";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import axe from "axe-core";
import { filesBelow } from "../../scripts/shell.mjs";
import { launch, pipedIn } from "../js/chromium.mjs";
import { served, shell } from "./projects/projects.test.mjs";
import { enginesIn } from "../support/downloads.mjs";
import { until } from "../support/wait.mjs";

const NAME = "Ada <img src=x>";
const ADDRESS = "--host 127.0.0.1 --strictPort --port $CACHELET_PORT";

/** Runs in a page. Returns every record of the origin's IndexedDB databases as one string. */
async function readStores() {
  const result = (request) =>
    new Promise((resolve, reject) => {
      request.onsuccess = () => resolve(request.result);
      request.onerror = () => reject(request.error);
    });
  const records = [];
  for (const { name } of await indexedDB.databases()) {
    const db = await result(indexedDB.open(name));
    for (const store of db.objectStoreNames)
      records.push(...(await result(db.transaction(store).objectStore(store).getAll())));
    db.close();
  }
  return records.map((record) => (ArrayBuffer.isView(record) ? new TextDecoder().decode(record) : record)).join();
}

/** Returns those of the strings that IndexedDB contains. */
async function stored(tab, strings) {
  const contents = await tab.evaluate(readStores);
  return strings.filter((string) => contents.includes(string));
}

const shows = (tabs, text) => Promise.all(tabs.map((tab) => tab.getByText(text).waitFor()));
const press = (tab, name) => tab.getByRole("button", { name, exact: true }).click();

/** Returns the token that the API issued. */
async function signIn(tab, { name = NAME, idleSeconds = 900 } = {}) {
  await tab.getByLabel("Name").fill(name);
  await tab.getByLabel("Idle timeout").fill(String(idleSeconds));
  const [response] = await Promise.all([tab.waitForResponse("**/api/sign-in"), press(tab, "Sign in")]);
  await shows([tab], `Signed in as ${name}`);
  return (await response.json()).token;
}

async function assertAccessible(tab) {
  await tab.evaluate(axe.source);
  const { violations } = await tab.evaluate(() => globalThis.axe.run({ preload: false }));
  assert.deepEqual(
    violations.map(({ help }) => help),
    [],
  );
}

/** Runs a scenario in a new profile. Its first tab is the leader. Chromium logs policy violations as console errors. */
async function visit(browser, url, scenario) {
  const context = await browser.newContext();
  const problems = [];
  const fetches = [];
  context.on("weberror", (event) => problems.push(event.error().stack));
  context.on("console", (message) => {
    const isFailedRequest = message.location().url.includes("/api/");
    if (["error", "warning"].includes(message.type()) && !isFailedRequest) problems.push(message.text());
  });
  context.on("request", (request) => request.url().includes("/api/products") && fetches.push(request.url()));
  const openTab = async () => {
    const tab = await context.newPage();
    await tab.goto(url);
    await tab.getByRole("button", { name: /^Sign (in|out)$/ }).waitFor();
    return tab;
  };
  try {
    await scenario({ context, url, fetches, openTab, tabs: [await openTab(), await openTab()] });
    assert.deepEqual(problems, []);
  } finally {
    await context.close();
  }
}

const scenarios = {
  async "the session and the cart survive a reload and a failover, and signing out erases them"({ tabs, openTab }) {
    await assertAccessible(tabs[0]);
    const token = await signIn(tabs[1]);
    await shows(tabs, `Signed in as ${NAME}`);
    await Promise.all(tabs.map((tab) => press(tab, "Add Assam")));
    await shows(tabs, "2 × Assam");
    await assertAccessible(tabs[0]);
    await tabs[1].reload();
    await shows(tabs, "2 × Assam");

    await tabs[0].close();
    await press(tabs[1], "Add Sencha");
    const remaining = [tabs[1], await openTab()];
    await shows(remaining, "1 × Sencha");

    const secrets = [token, NAME, "Assam"];
    assert.deepEqual(await stored(remaining[0], secrets), secrets);
    await press(remaining[1], "Sign out");
    await shows(remaining, "You are signed out");
    assert.deepEqual(await stored(remaining[0], secrets), []);

    await signIn(remaining[0], { name: "Grace" });
    await shows(remaining, "Your cart is empty");
  },

  async "tabs share fetches and refreshes, and a rejected token signs out all of them"({
    context,
    tabs,
    url,
    fetches,
  }) {
    const token = await signIn(tabs[0]);
    await shows(tabs, "Rooibos");
    assert.equal(fetches.length, 1);
    await tabs[0].getByLabel("Category").selectOption("Coffee");
    await shows([tabs[0]], "Espresso");
    await shows([tabs[0]], "Cache miss");
    await tabs[1].getByLabel("Category").selectOption("Coffee");
    await shows([tabs[1]], "Espresso");
    await shows([tabs[1]], "Cache hit");
    assert.equal(fetches.length, 2);
    await Promise.all([context.waitForEvent("requestfinished"), press(tabs[1], "Refresh")]);
    // Either tab may run the loader.
    const outcomes = () => Promise.all(tabs.map((tab) => tab.getByRole("status").innerText()));
    await until(async () => /^Cache hit.*Cache miss/.test((await outcomes()).toSorted().join()));
    assert.equal(fetches.length, 3);

    await fetch(`${url}api/sign-out`, { method: "POST", headers: { authorization: `Bearer ${token}` } });
    await press(tabs[1], "Refresh");
    await shows(tabs, "The server ended your session");
  },

  async "API failures are shown, and signing out works without the API"({ context, tabs }) {
    await context.route("**/api/**", (route) => route.abort());
    await tabs[0].getByLabel("Name").fill(NAME);
    await press(tabs[0], "Sign in");
    await shows([tabs[0]], "Could not sign in");
    await context.unrouteAll();
    const token = await signIn(tabs[0]);
    await tabs[0].getByLabel("Category").selectOption("Offers");
    await shows([tabs[0]], "status 503");
    await press(tabs[0], "Refresh");
    await shows([tabs[0]], "Teapot");
    await context.route("**/api/**", (route) => route.abort());
    await press(tabs[0], "Sign out");
    await shows(tabs, "did not confirm the sign-out");
    assert.deepEqual(await stored(tabs[0], [token]), []);
  },

  async "Clear-Site-Data signs out every tab, and old and new tabs share the next session"({ tabs, openTab }) {
    const token = await signIn(tabs[0]);
    await shows(tabs, "Rooibos");
    await tabs[1].evaluate(() => fetch("/api/clear-site-data").then(() => {}));
    await shows(tabs, "data was cleared");

    // Chromium gives a page that loads after the clearing a separate set of Web Locks.
    const next = await openTab();
    const all = [...tabs, next];
    const nextToken = await signIn(next, { name: "Grace" });
    await shows(all, "Signed in as Grace");
    await press(tabs[0], "Add Assam");
    await shows(all, "1 × Assam");
    assert.deepEqual(await stored(next, [token, nextToken]), [nextToken]);
    await press(next, "Sign out");
    await shows(all, "You are signed out");
  },

  async "activity in one tab renews the session of all, and inactivity erases it"({ tabs }) {
    const idleSeconds = 4;
    let isActive = true;
    const typing = until(() => tabs[1].keyboard.press("Shift").then(() => !isActive), { intervalMs: 200 });
    const token = await signIn(tabs[0], { idleSeconds });
    const firstExpiry = Date.now() + idleSeconds * 1000;
    await until("the first TTL has passed", () => Date.now() > firstExpiry);
    await press(tabs[0], "Add Assam");
    await shows(tabs, "1 × Assam");
    isActive = false;
    await typing;
    await shows(tabs, "about to expire");
    await shows(tabs, "signed out for inactivity");
    assert.deepEqual(await stored(tabs[0], [token, "Assam"]), []);
  },
};

async function worksInDevelopment({ tabs, fetches }) {
  await signIn(tabs[0]);
  await press(tabs[1], "Add Assam");
  await shows(tabs, "1 × Assam");
  assert.equal(fetches.length, 1);
  await press(tabs[1], "Sign out");
  await shows(tabs, "You are signed out");
}

async function startsWithoutEngine(browser, url) {
  const tab = await browser.newPage();
  const download = new Promise((resolve) => void tab.route("**/*.wasm", resolve));
  await tab.goto(url);
  await signIn(tab);
  await press(tab, "Add Assam");
  await (await download).continue();
  await shows([tab], "1 × Assam");
  await tab.unrouteAll();
  await tab.reload();
  await shows([tab], "Cache hit");
  await tab.close();
}

/** Playwright keeps every page visible, and only a hidden page can be frozen. */
async function signsOutFrozenTabs(url, profile) {
  const browser = await pipedIn(profile);
  const waitFor = (tab, text) =>
    until(text, () => tab.evaluate((part) => document.body.innerText.includes(part), text));
  const click = (tab, selector) => tab.evaluate((query) => document.querySelector(query).click(), selector);
  try {
    const leader = await browser.page(url);
    await waitFor(leader, "Sign in");
    await leader.evaluate((name) => (document.querySelector("[name=name]").value = name), NAME);
    await click(leader, "form button");
    await waitFor(leader, "Assam");
    const frozen = [leader, await browser.page(url)];
    const active = await browser.page(url);
    for (const tab of [...frozen, active]) await waitFor(tab, "Assam");
    for (const tab of frozen) {
      await tab.evaluate(() => document.addEventListener("freeze", () => (globalThis.wasFrozen = true)));
      await tab.freeze(true);
    }

    await click(active, ".account button");
    await waitFor(active, "You are signed out");
    assert.deepEqual(await stored(active, [NAME]), []);
    await active.close();
    for (const tab of frozen) {
      await tab.freeze(false);
      await tab.show();
      await waitFor(tab, "You are signed out");
      assert.ok(await tab.evaluate(() => globalThis.wasFrozen));
      assert.deepEqual(await stored(tab, [NAME]), []);
    }
  } finally {
    await browser.kill();
  }
}

/** Adds subtests to `t` for the example that is installed in `folder`. */
export async function testBrowserExample(t, folder) {
  await shell(folder, "npm run build");
  await t.test("the build contains only the slim engine", () => {
    const files = filesBelow(join(folder, "dist")).map((file) => readFileSync(join(folder, "dist", file)));
    assert.deepEqual(enginesIn(files), ["file slim"]);
  });
  const browser = await launch();
  try {
    await served(folder, `vite preview ${ADDRESS}`, async (port) => {
      const url = `http://127.0.0.1:${port}/`;
      for (const [name, scenario] of Object.entries(scenarios)) await t.test(name, () => visit(browser, url, scenario));
      await t.test("the products appear before the engine", () => startsWithoutEngine(browser, url));
      await t.test("signing out reaches frozen tabs", () => signsOutFrozenTabs(url, join(folder, "profile")));
    });
    await served(folder, `vite ${ADDRESS}`, (port) =>
      t.test("it works in the development server, under StrictMode", () =>
        visit(browser, `http://127.0.0.1:${port}/`, worksInDevelopment),
      ),
    );
  } finally {
    await browser.close();
  }
}
