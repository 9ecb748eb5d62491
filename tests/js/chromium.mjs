// Chromium for tests: without a sandbox when run as root, and without calls home, because it may have no internet.
import { spawn } from "node:child_process";
import { chromium } from "playwright-core";
import { locate } from "../../scripts/needs.mjs";
import { ending } from "./pages.mjs";
import { until } from "../support/wait.mjs";

const executablePath = locate("chromium");
if (!executablePath) throw new Error("Chromium is not installed (Debian: apt-get install chromium)");
const quiet = ["quic", "background-networking", "component-update", "sync"].map((name) => `--disable-${name}`);
// Loading the address bar's popup takes half the time of a start. This flag replaces Playwright's, so it repeats some of that list.
const unused = ["WebUIOmniboxPopup", "WebUIOmniboxAimPopup", "DestroyProfileOnBrowserClose", "HttpsUpgrades", "MediaRouter", "OptimizationHints", "PaintHolding"];

export const args = [...(process.getuid?.() === 0 ? ["--no-sandbox"] : []), "--disable-gpu", "--disable-dev-shm-usage", "--no-first-run", ...quiet, `--disable-features=${unused}`];

/** Chromium now and then crashes while it starts, before it has seen a page. */
const started = (start) =>
  start().catch((error) => {
    console.log(`Chromium did not start, and is started once more: ${error.message.split("\n")[0]}`);
    return start();
  });

/** Starts the browser. */
export const launch = () => started(() => chromium.launch({ executablePath, args }));

/** Starts it with a profile in a folder, on the disk: without one it keeps what pages store in memory. */
export const launchIn = (profile) => started(() => chromium.launchPersistentContext(profile, { executablePath, args: [...args, "--js-flags=--expose-gc"] }));

/** Something that Playwright has no call for. */
const session = async (page, method, params) => (await page.context().newCDPSession(page)).send(method, params);

/** Deletes what the page's site has stored, as the user does. */
export const clear = (page) => session(page, "Storage.clearDataForOrigin", { origin: new URL(page.url()).origin, storageTypes: "all" });

/** Ends a page's process. */
export async function crash(page) {
  const crashed = page.waitForEvent("crash");
  session(page, "Page.crash").catch(() => {});
  await crashed;
}

/** Has a page stand still, or go on. */
export const freeze = (page, is) => session(page, "Page.setWebLifecycleState", { state: is ? "frozen" : "active" });

/**
 * The same, as a program that can be killed: `kill` ends it as a crash does, with everything it has started.
 * @returns {Promise<{ context: import("playwright-core").BrowserContext, kill: () => Promise<void> }>}
 */
export const startIn = (profile) => started(() => spawnIn(profile));

async function spawnIn(profile) {
  const child = spawn(executablePath, [...args, "--headless=new", `--user-data-dir=${profile}`, "--remote-debugging-port=0", "about:blank"], { stdio: ["ignore", "ignore", "pipe"], detached: true });
  const { gone, kill } = ending(child);
  let told = "";
  for await (const text of child.stderr.setEncoding("utf8").iterator({ destroyOnReturn: false })) {
    told += text;
    const address = /DevTools listening on (ws:\S+)/.exec(told)?.[1];
    if (!address) continue;
    child.stderr.resume();
    const browser = await chromium.connectOverCDP(address);
    return { context: browser.contexts()[0], kill };
  }
  throw new Error(`Chromium did not start: ${told}`);
}

/**
 * The same, over a pipe and without Playwright, which has every page believe that it is seen: only one that is hidden can be frozen.
 * A page here has `evaluate` and `close` as there, `show`, `crash`, and `freeze(is)`.
 * @returns {Promise<{ page: (url: string) => Promise<object>, kill: () => Promise<void> }>}
 */
export const pipedIn = (profile) => started(() => pipeIn(profile));

async function pipeIn(profile) {
  const stdio = ["ignore", "ignore", "ignore", "pipe", "pipe"];
  const child = spawn(executablePath, [...args, "--headless=new", `--user-data-dir=${profile}`, "--remote-debugging-pipe", "about:blank"], { stdio, detached: true });
  const { gone, kill } = ending(child);
  const waiting = new Map();
  void gone.then(() => waiting.forEach((answer) => answer({ error: { message: "the browser is gone" } })));
  for (const pipe of child.stdio.slice(3)) pipe.on("error", () => {});
  let [last, held] = [0, ""];
  child.stdio[4].setEncoding("utf8").on("data", (text) => {
    // Splitting a long message again for each of its chunks would take quadratic time.
    if (!text.includes("\0")) return void (held += text);
    const messages = (held + text).split("\0");
    held = messages.pop();
    for (const message of messages.map((each) => JSON.parse(each))) waiting.get(message.id ?? `${message.method} ${message.sessionId}`)?.(message);
  });
  const send = (method, params, sessionId) =>
    new Promise((done, fail) => {
      const id = ++last;
      waiting.set(id, ({ result, error }) => {
        waiting.delete(id);
        if (error) fail(new Error(`${method}: ${error.message}`));
        else done(result);
      });
      child.stdio[3].write(`${JSON.stringify({ id, method, params, sessionId })}\0`);
    });
  const page = async (url) => {
    const { targetId } = await send("Target.createTarget", { url });
    const { sessionId } = await send("Target.attachToTarget", { targetId, flatten: true });
    const evaluate = async (work, given) => {
      const expression = `(${work})(${JSON.stringify(given)})`;
      const { result, exceptionDetails } = await send("Runtime.evaluate", { expression, awaitPromise: true, returnByValue: true }, sessionId);
      if (exceptionDetails) throw new Error(exceptionDetails.exception?.description ?? exceptionDetails.text);
      return result.value;
    };
    await until(() => evaluate(() => document.readyState === "complete" && location.href !== "about:blank"));
    return {
      evaluate,
      close: () => send("Target.closeTarget", { targetId }),
      // The command gets no reply, but the target reports its crash.
      crash: () =>
        new Promise((done) => {
          waiting.set(`Inspector.targetCrashed ${sessionId}`, () => done());
          send("Page.crash", {}, sessionId).catch(() => {});
        }),
      show: () => send("Target.activateTarget", { targetId }),
      freeze: (is) => send("Page.setWebLifecycleState", { state: is ? "frozen" : "active" }, sessionId),
    };
  };
  await send("Browser.getVersion");
  return { page, kill };
}
