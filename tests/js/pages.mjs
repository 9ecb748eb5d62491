// Pages of browsers that Playwright does not drive, with what the suites use of its pages. A driver makes a class of its own that
// knows how its browser is told: `run(source, given)` calls a function of one text in the page, and answers the text that it promises.
import { EventEmitter } from "node:events";
import { until } from "../support/wait.mjs";

/** How a value crosses as text: JSON, in which what is undefined stays so and what is no data becomes an empty object. */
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

  /** Gives the page a function that tells this program something; it promises nothing but to have said it. */
  async exposeFunction(name, work) {
    this.#exposed.set(name, work);
    await this.expose(name);
  }

  /** What a page said through such a function. */
  told(name, text) {
    void this.#exposed.get(name)?.(JSON.parse(text));
  }

  async close() {
    // As in Playwright it may be closed twice.
    if (this.#isClosed) return;
    this.#isClosed = true;
    await this.end();
  }
}

/** A program's process group, which ends as a crash would end it, and with this program. */
export function ending(child) {
  const end = () => {
    try {
      process.kill(-child.pid, "SIGKILL");
    } catch {
      // It is gone.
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
