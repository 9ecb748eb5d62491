// Runs openNextCache() and its object in one process, with the globals and the call order of OpenNext.
// tests/packaging/projects/open-next.test.mjs uses OpenNext itself.
import { AsyncLocalStorage } from "node:async_hooks";
import { createOverrides } from "../../dist/cloudflare/open-next/overrides.js";
import { BUILD_FETCHES_GLOBAL, BUILD_START_GLOBAL } from "../../dist/cloudflare/open-next/runtime.js";
import { Site } from "../../dist/cloudflare/open-next/site.js";
import { open } from "../../dist/platform/node.js";

const contexts = new AsyncLocalStorage();
Object.defineProperty(globalThis, Symbol.for("__cloudflare-context__"), { get: () => contexts.getStore() });

let now = Date.now();
Date.now = () => now;
export const advance = (ms) => (now += ms);

export const page = (html, tags = ["a"]) => ({
  type: "app",
  html,
  meta: { headers: { "x-next-cache-tags": tags.join(",") } },
});

let lastId = 0;

export class Deployment {
  /** The methods that were called on the object. */
  calls = [];
  /** For each stub, whether the runtime would retry its calls. */
  runtimeRetries = [];
  errors = [];
  background = [];
  /** Runs before each call, and may throw or wait. */
  intercept = () => {};
  #uses = 0;

  static async start(t, pages = {}) {
    const deployment = new Deployment();
    deployment.db = await open({ now: () => now });
    t.after(() => deployment.db.close());
    deployment.deploy(pages);
    return deployment;
  }

  /** Deploys a build that has just prerendered `pages`. A build of release 0.2.0 has no `beganAt`. */
  deploy(pages, { id = `build-${++lastId}`, beganAt, fetched } = {}) {
    globalThis[BUILD_FETCHES_GLOBAL] = fetched && new Set(fetched);
    globalThis[BUILD_START_GLOBAL] = beganAt;
    process.env.OPEN_NEXT_BUILD_ID = id;
    globalThis["__BUILD_TIMESTAMP_MS__"] = advance(1);
    this.files = new Map(
      Object.entries(pages).map(([key, value]) => [`/cdn-cgi/_next_cache/${id}${key}.cache`, value]),
    );
    this.restart();
  }

  restart() {
    this.site = new Site(this.db, "30d", () => this.#uses++ === 0);
  }

  /** Starts an isolate. Returns a function that begins a request in it. */
  isolate(options) {
    const overrides = createOverrides(`isolate ${++lastId}`, {
      timeout: 0,
      onError: (error) => this.errors.push(error),
      ...options,
    });
    const cacheletNext = async (method, request) => {
      await this.intercept(method);
      this.calls.push(method);
      return structuredClone(await this.site[method](structuredClone(request)));
    };
    const fetch = async (url) => {
      const value = this.files.get(decodeURIComponent(new URL(url).pathname));
      return Response.json(value ?? null, { status: value ? 200 : 404 });
    };
    const get = (_, { retry }) => {
      this.runtimeRetries.push(retry?.maxRetries !== 0);
      return { cacheletNext };
    };
    const env = { NEXT_CACHE: { idFromName: String, get }, ASSETS: { fetch } };
    return () => requestTo(overrides, { env, ctx: { waitUntil: (work) => this.background.push(work) } });
  }
}

function requestTo({ incrementalCache, tagCache }, context) {
  const methods = {
    get: incrementalCache.get,
    set: incrementalCache.set,
    delete: incrementalCache.delete,
    /** Returns "miss", the value's `html`, or that after "stale ". `pageTags` are those of the page that asks. */
    async show(key, type = "cache", pageTags = []) {
      const found = await incrementalCache.get(key, type);
      if (!found) return "miss";
      const { value, lastModified, shouldBypassTagCache } = found;
      if (type === "composable" && value.timestamp <= (await tagCache.getLastRevalidated(pageTags))) return "miss";
      if (shouldBypassTagCache) return value.html;
      const tags = value.tags ?? value.meta?.headers["x-next-cache-tags"].split(",") ?? pageTags;
      if (await tagCache.hasBeenRevalidated(tags, lastModified)) return "miss";
      return (await tagCache.isStale(tags, lastModified)) ? `stale ${value.html}` : value.html;
    },
    async render(key, value, type) {
      await incrementalCache.get(key, type);
      await incrementalCache.set(key, value, type);
    },
    revalidate: (tags, seconds = 0) =>
      tagCache.writeTags([tags].flat().map((tag) => ({ tag, stale: now, expire: now + seconds * 1000 }))),
  };
  return Object.fromEntries(
    Object.entries(methods).map(([name, method]) => [name, (...args) => contexts.run(context, method, ...args)]),
  );
}
