// Drives Firefox over WebDriver BiDi: https://w3c.github.io/webdriver-bidi/. Its pages extend the class in pages.mjs.
// Background network requests are disabled. Each tab has its own process, so that a blocked page does not block others.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { find } from "../../scripts/shell.mjs";
import { Skipped } from "./harness.mjs";
import { ending, Page } from "./pages.mjs";
import { sleep } from "../support/wait.mjs";

const executablePath = process.env.CACHELET_FIREFOX ?? find("firefox-esr", "firefox");
if (!executablePath) throw new Error("Firefox is not installed (Debian: apt-get install firefox-esr)");

const off = [
  "app.normandy.enabled",
  "app.shield.optoutstudies.enabled",
  "app.update.enabled",
  "browser.aboutwelcome.enabled",
  "browser.newtab.preload",
  "browser.newtabpage.activity-stream.feeds.section.topstories",
  "browser.newtabpage.activity-stream.feeds.topsites",
  "browser.newtabpage.enabled",
  "browser.region.update.enabled",
  "browser.safebrowsing.blockedURIs.enabled",
  "browser.safebrowsing.downloads.enabled",
  "browser.safebrowsing.malware.enabled",
  "browser.safebrowsing.phishing.enabled",
  "browser.safebrowsing.update.enabled",
  "browser.search.update",
  "browser.sessionstore.resume_from_crash",
  "browser.shell.checkDefaultBrowser",
  "browser.topsites.contile.enabled",
  "datareporting.healthreport.uploadEnabled",
  "datareporting.policy.dataSubmissionEnabled",
  "datareporting.usage.uploadEnabled",
  "dom.ipc.processPrelaunch.enabled",
  "dom.push.connection.enabled",
  "dom.security.https_first",
  "extensions.getAddons.cache.enabled",
  "extensions.systemAddon.update.enabled",
  "extensions.update.enabled",
  "media.gmp-manager.updateEnabled",
  "network.captive-portal-service.enabled",
  "network.connectivity-service.enabled",
  "network.prefetch-next",
  "toolkit.telemetry.enabled",
  "toolkit.telemetry.unified",
];
const empty = [
  "browser.region.network.url",
  "browser.safebrowsing.provider.google4.updateURL",
  "browser.safebrowsing.provider.google5.updateURL",
  "browser.safebrowsing.provider.mozilla.updateURL",
  "captivedetect.canonicalURL",
  "datareporting.policy.firstRunURL",
  "extensions.systemAddon.update.url",
];
const preferences = {
  ...Object.fromEntries(off.map((name) => [name, false])),
  ...Object.fromEntries(empty.map((name) => [name, ""])),
  "app.update.disabledForTesting": true,
  "browser.startup.page": 0,
  "dom.ipc.processCount.webIsolated": 12,
  "media.gmp-manager.url": "data:,",
  "network.dns.disablePrefetch": true,
  "network.http.speculative-parallel-limit": 0,
  "network.trr.mode": 5,
  "services.settings.server": "data:,#remote-settings-dummy/v1",
  "termsofuse.bypassNotification": true,
  "toolkit.startup.max_resumed_crashes": -1,
  "toolkit.telemetry.server": "data:,",
};

class FirefoxPage extends Page {
  constructor(browser, context) {
    super();
    Object.assign(this, { browser, context });
  }
  #send(method, params) {
    return this.browser.send(method, { context: this.context, ...params });
  }
  navigate(url) {
    return this.#send("browsingContext.navigate", { url, wait: "complete" });
  }
  reload() {
    return this.#send("browsingContext.reload", { wait: "complete" });
  }
  /** Brings the page to the front, which hides the others. */
  show() {
    return this.#send("browsingContext.activate");
  }
  end() {
    return this.#send("browsingContext.close");
  }
  async run(functionDeclaration, given) {
    const { result, exceptionDetails } = await this.#call(functionDeclaration, { type: "string", value: given }, true);
    if (exceptionDetails) throw new Error(exceptionDetails.text);
    return result.value;
  }
  async expose(name) {
    const told = `(channel) => void (window[${JSON.stringify(name)}] = async (value) => channel(JSON.stringify(value)))`;
    await this.#call(told, { type: "channel", value: { channel: `${this.context} ${name}` } }, false);
  }
  #call(functionDeclaration, argument, awaitPromise) {
    return this.browser.send("script.callFunction", {
      functionDeclaration,
      arguments: [argument],
      awaitPromise,
      target: { context: this.context },
    });
  }
}

/** Runs a function in the browser's own window, which has access to Firefox's internals. */
async function within({ browser, context }, work) {
  const { contexts } = await browser.send("browsingContext.getTree", { "moz:scope": "chrome", maxDepth: 0 });
  const target = { context: contexts[0].context };
  const { result, exceptionDetails } = await browser.send("script.callFunction", {
    functionDeclaration: String(work),
    arguments: [{ type: "string", value: context }],
    awaitPromise: true,
    target,
  });
  // Older versions run the function in a content page instead.
  if (/ReferenceError: (?:Services|ChromeUtils) is not defined/.test(exceptionDetails?.text)) {
    throw new Skipped("this Firefox does not let tests into its own window");
  }
  if (exceptionDetails) throw new Error(exceptionDetails.text);
  return result.value;
}

/** Clears the storage of the test sites, as a user would. */
export const clear = (page) =>
  within(page, () =>
    new Promise((done) =>
      Services.clearData.deleteDataFromHost("127.0.0.1", true, Ci.nsIClearDataService.CLEAR_DOM_STORAGES, done),
    ).then(() => {}),
  );

/** Returns the ID of a page's process. */
export const processOf = (page) =>
  within(
    page,
    (id) =>
      ChromeUtils.importESModule(
        "chrome://remote/content/shared/NavigableManager.sys.mjs",
      ).NavigableManager.getBrowsingContextById(id).currentWindowGlobal.osPid,
  );

/** Kills a page's process. */
export async function crash(page) {
  process.kill(await processOf(page), "SIGKILL");
}

/** Starts Firefox with the profile in this directory. */
export async function launchIn(profile, extraPreferences = {}) {
  mkdirSync(profile, { recursive: true });
  writeFileSync(
    join(profile, "user.js"),
    Object.entries({ ...preferences, ...extraPreferences })
      .map(([name, value]) => `user_pref(${JSON.stringify(name)}, ${JSON.stringify(value)});\n`)
      .join(""),
  );
  const args = [
    "--headless",
    "--no-remote",
    "--remote-debugging-port=0",
    "--remote-allow-system-access",
    "--profile",
    profile,
    "about:blank",
  ];
  const env = { ...process.env, MOZ_CRASHREPORTER_DISABLE: "1", MOZ_REMOTE_SETTINGS_DEVTOOLS: "1" };
  const child = spawn(executablePath, args, { stdio: ["ignore", "ignore", "pipe"], detached: true, env });
  const { gone, kill } = ending(child);
  let told = "";
  const address = await new Promise((found, fail) => {
    child.stderr.setEncoding("utf8").on("data", (text) => {
      told = (told + text).slice(-20_000);
      const listening = /WebDriver BiDi listening on (ws:\/\/\S+)/.exec(told);
      if (listening) found(listening[1]);
    });
    void gone.then(() => fail(new Error(`Firefox did not start: ${told}`)));
  });

  const socket = new WebSocket(`${address}/session`);
  await new Promise((open, fail) => Object.assign(socket, { onopen: open, onerror: fail }));
  const waiting = new Map();
  const pages = new Map();
  let last = 0;
  const goneError = (method) =>
    new Error(`${method}: the browser is gone (${child.signalCode ?? child.exitCode}): ${told.slice(-1000)}`);
  const send = (method, params) =>
    new Promise((resolve, reject) => {
      if (socket.readyState === WebSocket.CLOSED) return reject(goneError(method));
      waiting.set(++last, { method, resolve, reject });
      socket.send(JSON.stringify({ id: last, method, params }));
    });
  socket.onclose = () => waiting.forEach(({ method, reject }) => reject(goneError(method)));
  socket.onmessage = ({ data }) => {
    const { id, type, method, params, result, error, message } = JSON.parse(data);
    if (id) {
      const asked = waiting.get(id);
      waiting.delete(id);
      return type === "error"
        ? asked.reject(new Error(`${asked.method}: ${error}: ${message}`))
        : asked.resolve(result);
    }
    const page = pages.get(params.source?.context ?? params.context);
    if (method === "script.message") page?.told(params.channel.slice(page.context.length + 1), params.data.value);
    else if (method === "browsingContext.load") page?.emit("load");
    else if (params.type === "javascript") page?.emit("pageerror", new Error(params.text));
    else page?.emit("console", { type: () => params.level, text: () => params.text });
  };
  await send("session.new", { capabilities: {} });
  await send("session.subscribe", { events: ["log.entryAdded", "browsingContext.load", "script.message"] });

  const browser = {
    send,
    kill,
    async newPage() {
      const { context } = await send("browsingContext.create", { type: "tab" });
      const page = new FirefoxPage(browser, context);
      pages.set(context, page);
      return page;
    },
    async close() {
      await Promise.race([send("browser.close", {}).catch(() => {}), gone]);
      await Promise.race([gone, sleep(10_000)]);
      await kill();
    },
  };
  return browser;
}

/** Starts Firefox with a temporary profile, which `close` deletes. */
export async function launch() {
  const profile = mkdtempSync(join(tmpdir(), "cachelet-firefox-"));
  const browser = await launchIn(profile);
  const close = async () => {
    await browser.close();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  };
  return { ...browser, close };
}

/** Starts Firefox for crash tests. `kill` kills it together with all its child processes. */
export async function startIn(profile) {
  const context = await launchIn(profile);
  return { context, kill: context.kill };
}
