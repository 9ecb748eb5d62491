// The part of Playwright's Page API that the suites use, for browsers that Playwright does not drive. Each driver
// subclasses `Page`. Its `run(source, given)` calls a function in the page with one string, and resolves to the string
// that the function returns.
import { EventEmitter } from "node:events";
import { until } from "../support/wait.mjs";

/** Serializes a value as JSON. `undefined` is preserved, and class instances become empty objects. */
const write = (value) =>
  JSON.stringify(value, (_, one) => {
    if (one === undefined) return { $: "undefined" };
    const isData =
      typeof one !== "object" ||
      one === null ||
      Array.isArray(one) ||
      [Object.prototype, null].includes(Object.getPrototypeOf(one));
    return isData ? one : {};
  });
const read = (text) => {
  const revived = (value) => {
    if (typeof value !== "object" || value === null) return value;
    if (value.$ === "undefined") return undefined;
    for (const key of Object.keys(value)) value[key] = revived(value[key]);
    return value;
  };
  return revived(JSON.parse(text));
};

export class Page extends EventEmitter {
  #address = "about:blank";
  #exposed = new Map();
  #isClosed = false;

  url() {
    return this.#address;
  }

  async goto(url) {
    this.#address = url;
    await this.navigate(url);
  }

  async evaluate(work, given) {
    const source = `async (given) => {
      const write = ${write};
      try {
        return write({ value: await (${typeof work === "string" ? `() => (${work})` : work})((${read})(given)) });
      } catch (error) {
        return write({ error: String(error?.stack ?? "").includes(error?.message) ? error.stack : error + "\\n" + error?.stack });
      }
    }`;
    const { value, error } = read(await this.run(source, write(given)));
    if (error !== undefined) throw new Error(error);
    return value;
  }

  async waitForFunction(work, given, { timeout = 30_000 } = {}) {
    await until(String(work), () => this.evaluate(`!!(${work})(${JSON.stringify(given)})`), { timeoutMs: timeout });
  }

  waitForEvent(name) {
    return new Promise((done) => this.once(name, done));
  }

  /** Gives the page a function that sends a value to `work`. Unlike in Playwright, the page gets no result. */
  async exposeFunction(name, work) {
    this.#exposed.set(name, work);
    await this.expose(name);
  }

  /** Called by the driver when the page calls an exposed function. */
  told(name, text) {
    void this.#exposed.get(name)?.(JSON.parse(text));
  }

  async close() {
    // As in Playwright, a page may be closed twice.
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.end();
  }
}

/** Manages a child's process group, which gets SIGKILL on `kill()` or when this process exits. */
export function ending(child) {
  const end = () => {
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch {
      // The group has already exited.
    }
  };
  process.once("exit", end);
  const gone = new Promise((done) => child.once("close", done));
  return {
    gone,
    async kill() {
      end();
      process.off("exit", end);
      await gone;
    },
  };
}
