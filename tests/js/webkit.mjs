// Drives WebKitGTK through webkit-view.py, on a virtual display. Its pages extend the class in pages.mjs.
import { spawn } from "node:child_process";
import { mkdirSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { ask, find } from "../../scripts/shell.mjs";
import { ending, Page } from "./pages.mjs";
import { sleep, until } from "../support/wait.mjs";

// Debian's Python, because other installations cannot import its GTK bindings.
const python = "/usr/bin/python3";
const screens = find("Xvfb");
if (!screens || ask(python, ["-c", "import gi; gi.require_version('WebKit2', '4.1')"]) === null) {
  throw new Error("WebKitGTK is not installed (Debian: apt-get install gir1.2-webkit2-4.1 python3-gi xvfb)");
}

class WebKitPage extends Page {
  constructor(send, view) {
    super();
    this.ask = (method, more) => send(method, { view, ...more });
  }
  navigate(url) {
    return this.#load("goto", { url });
  }
  reload() {
    return this.#load("reload");
  }
  /** WebKit can report a load as finished before the page's module scripts have run. */
  async #load(method, more) {
    await this.ask(method, more);
    await until(() => this.evaluate(() => document.readyState === "complete"));
  }
  run(source, given) {
    return this.ask("run", { source, given });
  }
  async expose(name) {
    await this.ask("expose", { name });
    await this.evaluate(
      `void (window[${JSON.stringify(name)}] = async (value) => window.webkit.messageHandlers[${JSON.stringify(name)}].postMessage(JSON.stringify(value)))`,
    );
  }
  show() {
    return this.ask("show");
  }
  hide() {
    return this.ask("hide");
  }
  end() {
    return this.ask("end");
  }
}

/** Clears the storage of all sites, as a user would. */
export const clear = (page) => page.ask("clear");

/** Kills a page's process. */
export const crash = (page) => page.ask("crash");

/** Starts WebKit with the profile in this directory. */
export async function launchIn(profile) {
  mkdirSync(profile, { recursive: true });
  const screen = spawn(screens, ["-displayfd", "3", "-screen", "0", "1280x900x24", "-nolisten", "tcp"], {
    stdio: ["ignore", "ignore", "ignore", "pipe"],
    detached: true,
  });
  const screenEnd = ending(screen);
  const display = await new Promise((found) =>
    screen.stdio[3].once("data", (text) => found(`:${String(text).trim()}`)),
  );
  const env = {
    ...process.env,
    DISPLAY: display,
    GDK_BACKEND: "x11",
    GSETTINGS_BACKEND: "memory",
    HOME: profile,
    LIBGL_ALWAYS_SOFTWARE: "1",
    NO_AT_BRIDGE: "1",
  };
  const child = spawn(python, [fileURLToPath(new URL("webkit-view.py", import.meta.url)), profile], {
    env,
    stdio: ["pipe", "pipe", "pipe"],
    detached: true,
  });
  const { gone, kill: end } = ending(child);
  const kill = async () => {
    await end();
    await screenEnd.kill();
  };

  let told = "";
  child.stderr.setEncoding("utf8").on("data", (text) => (told = (told + text).slice(-20_000)));
  child.stdin.on("error", () => {});
  const waiting = new Map();
  const pages = new Map();
  let last = 0;
  const send = (method, more) =>
    new Promise((resolve, reject) => {
      waiting.set(++last, { method, resolve, reject });
      child.stdin.write(`${JSON.stringify({ id: last, method, ...more })}\n`);
    });
  void gone.then(() =>
    waiting.forEach(({ method, reject }) => reject(new Error(`${method}: the browser is gone. ${told}`))),
  );
  const started = new Promise((resolve, reject) => waiting.set(0, { method: "start", resolve, reject }));
  createInterface({ input: child.stdout }).on("line", (line) => {
    const { id, value, error, view, event, name, text } = JSON.parse(line);
    if (event === "told") return pages.get(view).told(name, text);
    if (event) return pages.get(view).emit(event);
    const asked = waiting.get(id);
    waiting.delete(id);
    if (error === undefined) asked.resolve(value);
    else asked.reject(new Error(`${asked.method}: ${error}`));
  });
  await started;

  return {
    kill,
    async newPage() {
      const view = ++last;
      const page = new WebKitPage(send, view);
      pages.set(view, page);
      await send("new", { view });
      return page;
    },
    async close() {
      send("quit").catch(() => {});
      await Promise.race([gone, sleep(5_000)]);
      await kill();
    },
  };
}

/** Starts WebKit with a temporary profile, which `close` deletes. */
export async function launch() {
  const profile = mkdtempSync(join(tmpdir(), "cachelet-webkit-"));
  const browser = await launchIn(profile);
  const close = async () => {
    await browser.close();
    rmSync(profile, { recursive: true, force: true, maxRetries: 5 });
  };
  return { ...browser, close };
}

/** Starts WebKit for crash tests. `kill` kills it together with all its child processes. */
export async function startIn(profile) {
  const context = await launchIn(profile);
  return { context, kill: context.kill };
}
