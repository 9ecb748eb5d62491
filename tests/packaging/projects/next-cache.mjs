// A Next.js site whose instances share their cache through a server. One instance runs `next start`, the other the
// standalone output. The site is built with and without `cacheComponents`, because the two cache in different ways.
import { strict as assert } from "node:assert";
import { cpSync, mkdtempSync, rmSync, statSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { filesBelow } from "../../../scripts/shell.mjs";
import { freePort, Raw, startServer } from "../../clients/_server.mjs";
import { until } from "../../support/wait.mjs";

const POSTS = 200;

const IMPORTS = `import { readFileSync } from "node:fs";
import { cacheLife, cacheTag, unstable_cache } from "next/cache";
import { connection } from "next/server";
import { Suspense } from "react";
`;

/** Reads a file that exists only during the build. */
const SOURCE = `"value:" + readFileSync(process.env.SOURCE_FILE, "utf8")`;

const handler = (name) => `import { ${name} } from "cachelet/next";
import { connect } from "cachelet/remote";
export default ${name}(() => connect(process.env.REDIS_URL), { timeout: "20s" });
`;

function filesOf(cacheComponents) {
  // A value that is different for each render, and shows whether the build made it.
  const unique = `"value:" + (process.env.NEXT_PHASE ? "built " : "rendered ") + crypto.randomUUID()`;
  const tagged = cacheComponents
    ? `async function tagged(tag) { "use cache"; cacheTag(tag); cacheLife("days"); return ${unique}; }`
    : `const tagged = (tag) => unstable_cache(async () => ${unique}, [tag], { tags: [tag] })();`;
  const app = (body) => `${IMPORTS}${tagged}\n${body}\n`;
  return {
    "next.config.mjs": `import { join } from "node:path";
const here = (file) => join(import.meta.dirname, file);
export default {
  output: "standalone",
  ${cacheComponents ? "cacheComponents: true" : 'deploymentId: "first"'},
  cacheHandler: here("cache-handler.mjs"),
  cacheHandlers: { default: here("directive-handler.mjs") },
  cacheMaxMemorySize: 0,
};
`,
    "cache-handler.mjs": handler("cacheHandler"),
    "directive-handler.mjs": handler("directiveHandler"),
    "middleware.js": `export const config = { matcher: "/middleware" };
export const middleware = () => new Response("value:edge");
`,
    // Cache components do not allow edge routes.
    "app/edge/route.js": `${cacheComponents ? "" : 'export const runtime = "edge";'}
export const GET = () => new Response("value:edge");
`,
    "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;\n",
    "app/page.js": app(`export default async () => <p>{await tagged("front")}</p>;`),
    "app/source/page.js": app(`export default () => <p>{${SOURCE}}</p>;`),
    "app/shell/page.js": app(`async function Dynamic() { await connection(); return <i>resumed</i>; }
export default async () => <div><p>{await tagged("shell")}</p>${cacheComponents ? "<Suspense><Dynamic /></Suspense>" : ""}</div>;`),
    "app/source/feed/route.js": app(`${cacheComponents ? "" : 'export const dynamic = "force-static";'}
export const GET = () => new Response(${SOURCE});`),
    "app/source/[id]/page.js": app(`export const generateStaticParams = () => [{ id: "猫 1" }];
export default () => <p>{${SOURCE}}</p>;`),
    "app/posts/[id]/page.js": app(`export const generateStaticParams = () =>
  Array.from({ length: ${POSTS} }, (_, id) => ({ id: String(id) }));
export default async ({ params }) => <p>{await tagged("post-" + (await params).id)}</p>;`),
    "app/each/[id]/page.js": app(`async function Each() { await connection(); return <p>{await tagged("part")}</p>; }
export default () => <Suspense><Each /></Suspense>;`),
    "app/fetched/page.js": app(`const options = { cache: "force-cache", next: { tags: ["data"] } };
export default async () => <p>{"value:" + (await (await fetch(process.env.DATA_URL, options)).text())}</p>;`),
    "app/data/route.js": app(`export async function GET() {
  await connection();
  const response = await fetch(process.env.DATA_URL, { cache: "force-cache", next: { tags: ["data"] } });
  return new Response("value:" + (await response.text()));
}`),
    "app/revalidate/route.js": `import { revalidatePath, revalidateTag } from "next/cache";
export async function POST(request) {
  const { tags = [], profile, path } = await request.json();
  for (const tag of tags) revalidateTag(tag, profile);
  if (path) revalidatePath(path);
  return new Response("done");
}
`,
    "pages/about.js": `import { readFileSync } from "node:fs";
export const getStaticProps = () => ({ props: { text: ${SOURCE} } });
export default ({ text }) => <p>{text}</p>;
`,
    "pages/blog/[slug].js": `export const getStaticPaths = () => ({ paths: ["/blog/a", "/blog/later", "/blog/moved"], fallback: true });
export function getStaticProps({ params: { slug } }) {
  const isBuild = Boolean(process.env.NEXT_PHASE);
  if (slug === "later" && isBuild) return { notFound: true };
  if (slug === "moved" && !isBuild) return { redirect: { destination: "/about", permanent: false } };
  return { props: { text: ${unique} } };
}
export default ({ text = "value:fallback" }) => <p>{text}</p>;
`,
    "pages/api/revalidate.js": `export default async function handler(request, response) {
  await response.revalidate(request.query.path);
  response.end("done");
}
`,
  };
}

const request = (port, path, init) => fetch(`http://127.0.0.1:${port}${path}`, { redirect: "manual", ...init });

/** The value on a page, or the status of a response without one. */
async function valueAt(port, path, init) {
  const response = await request(port, path, init);
  const body = await response.text();
  return (response.status === 200 && /value:([\w -]+)/.exec(body)?.[1]) || `status ${response.status}`;
}

const SOURCE_PAGES = ["/source", "/source/feed", `/source/${encodeURIComponent("猫 1")}`, "/about"];

async function checkSourcePages(port) {
  for (const path of SOURCE_PAGES) assert.equal(await valueAt(port, path), "source", path);
}

/** Each step gets the ports of two instances, and a connection to their server. */
const STEPS = {
  async "the build output is served"({ one, other, cacheComponents }) {
    for (const port of [one, other]) {
      await checkSourcePages(port);
      const follow = (headers) => ({ headers, redirect: "follow" });
      assert.equal(await valueAt(port, "/source", follow({ rsc: "1" })), "source");
      const segment = { rsc: "1", "next-router-prefetch": "1", "next-router-segment-prefetch": "/_tree" };
      assert.equal((await request(port, "/source", follow(segment))).status, 200);
      if (cacheComponents) assert.match(await (await request(port, "/shell")).text(), /<i>resumed<\/i>/);
      for (const path of ["/", "/shell", "/posts/0", "/blog/a"])
        assert.match(await valueAt(port, path), /^built /, path);
      assert.equal(await valueAt(port, `/blog/new-${port}`), "fallback");
      for (const path of ["/blog/later", "/nowhere"]) assert.equal(await valueAt(port, path), "status 404", path);
      assert.equal(await valueAt(port, "/fetched"), "data 1");
    }
    // The standalone output has no fetch cache, so only `next start` reuses the data that the build fetched.
    assert.equal(await valueAt(one, "/data"), "data 1");
  },

  async "code in the Edge runtime runs"({ one, other }) {
    for (const port of [one, other])
      for (const path of ["/middleware", "/edge"]) assert.equal(await valueAt(port, path), "edge", path);
  },

  async "revalidations reach every instance"({ agree, revalidate }) {
    for (const [path, tag] of [
      ["/", "front"],
      ["/each/1", "part"],
      ["/data", "data"],
    ]) {
      let value = await agree(path);
      for (const profile of ["max", { expire: 0 }, "max"]) {
        await revalidate({ tags: [tag, "unused"], profile });
        value = await agree(path, value);
      }
    }
  },

  async "paths share data, until one of them is revalidated"({ one, agree, revalidate }) {
    const value = await agree("/each/1");
    assert.equal(await valueAt(one, "/each/2"), value);
    await revalidate({ path: "/each/3" });
    await agree("/each/3", value);
  },

  async "res.revalidate() replaces the build output, even if the new page is evicted"({ one, other, db, agree }) {
    const before = { "/blog/a": await agree("/blog/a"), "/blog/later": "status 404" };
    for (const path of ["/blog/a", "/blog/later", "/blog/moved"])
      assert.equal((await request(one, `/api/revalidate?path=${path}`)).status, 200);
    for (const [path, value] of Object.entries(before)) assert.match(await agree(path, value), /^rendered /);
    await until(async () => (await valueAt(other, "/blog/moved")) === "status 307");
    assert.ok(await db.call("DEL", ...(await db.call("KEYS", "next:*/route-cache/PAGES/*"))));
    for (const [path, value] of Object.entries(before)) assert.match(await agree(path, value), /^rendered /);
    await until(async () => (await valueAt(other, "/blog/moved")) === "status 307");
  },

  async "evicted tag records do not fail pages whose source is gone"({ one, db }) {
    assert.ok(await db.call("DEL", ...(await db.call("KEYS", "next:tag:*"))));
    await checkSourcePages(one);
  },

  async "with 8 MB and allkeys-lru, no revalidated page is served again"({ one, other, db, revalidate, start }) {
    const posts = Array.from({ length: POSTS }, (_, id) => id);
    const read = async (port) => {
      const values = [];
      for (const id of posts) values.push(await valueAt(port, `/posts/${id}`));
      for (const value of values) assert.match(value, /^(built|rendered) /);
      return values;
    };
    const outdated = new Set();
    const countRevived = async (port) => (await read(port)).filter((value) => outdated.has(value)).length;
    let fillers = 0;
    // The first round revalidates build output and evicts everything. The second revalidates rendered pages, which
    // stay in use while their records are evicted.
    for (const isInUse of [false, true]) {
      for (const value of [...(await read(one)), ...(await read(other))]) outdated.add(value);
      await revalidate({ tags: posts.map((id) => `post-${id}`), profile: { expire: 0 } });
      const records = posts.map((id) => `next:tag:post-${id}`);
      const inUse = isInUse ? await db.call("KEYS", "next:*/posts/*") : [];
      while ((await db.call("EXISTS", ...records)) > (isInUse ? POSTS * 0.8 : 0)) {
        for (let count = 0; count < 10; count++) await db.call("SET", `filler:${fillers++}`, "x".repeat(10_000));
        await db.call("TOUCH", "none", ...inUse);
      }
      assert.equal(await start(countRevived), 0, "pages revived on a new instance");
      assert.equal(await countRevived(other), 0, "pages revived on a running instance");
    }
  },

  async "if eviction leaves no proof that a page is valid, the build output backs up a failed render"({ one, db }) {
    await db.call("DEL", "none", ...(await db.call("KEYS", "next:*")));
    await db.call("HSET", "next:tag:survivor", "id", "1");
    for (const path of SOURCE_PAGES) await until(path, async () => (await valueAt(one, path)) === "source");
    await checkSourcePages(one);
  },
};

/** Builds the site. Images are often built without access to the cache server, and so is this one. */
async function build(folder, shell) {
  process.env.SOURCE_FILE = join(folder, "source.txt");
  process.env.REDIS_URL = `redis://127.0.0.1:${await freePort()}`;
  writeFileSync(process.env.SOURCE_FILE, "source");
  await shell(folder, "npx --no-install next build");
  rmSync(process.env.SOURCE_FILE);
}

/** Runs the steps on a site that is built, and returns their failures. */
async function visit(folder, served, cacheComponents) {
  // Away from the project, the standalone output has only the files that Next has traced.
  const standalone = mkdtempSync(join(tmpdir(), "cachelet-standalone-"));
  cpSync(join(folder, ".next/standalone"), standalone, { recursive: true, preserveTimestamps: true });
  const listing = () => filesBelow(standalone).map((file) => `${file} ${statSync(join(standalone, file)).mtimeMs}`);
  const filesBefore = listing();
  const start = (use) => served(folder, "next start -H 127.0.0.1 -p $CACHELET_PORT", use);
  const startStandalone = (use) =>
    served(standalone, "-c 'HOSTNAME=127.0.0.1 PORT=$CACHELET_PORT node server.js'", use);
  const failures = [];
  const step = (name, run) => run().catch((error) => failures.push(`${name}: ${error.stack}`));

  await step("the build output is served without the database", () =>
    startStandalone(async (port) => {
      for (let round = 0; round < 3; round++) await checkSourcePages(port);
      await until(async () => (await valueAt(port, "/")).startsWith("rendered "));
    }),
  );

  const server = await startServer({ args: ["--maxmemory", "8mb", "--maxmemory-policy", "allkeys-lru"] });
  const db = await Raw.open(server.port);
  process.env.REDIS_URL = `redis://127.0.0.1:${server.port}`;
  try {
    await start((one) =>
      startStandalone(async (other) => {
        /** Revalidates, and waits until the database has it: Next responds before it calls the handlers. */
        const revalidate = async (body) => {
          const key = `next:tag:${body.tags?.at(-1) ?? `_N_T_${body.path}`}`;
          const times = async () => String(await db.call("HMGET", key, "dead", "stale"));
          const before = await times();
          assert.equal((await request(one, "/revalidate", { method: "POST", body: JSON.stringify(body) })).status, 200);
          await until(async () => (await times()) !== before);
        };
        /** Waits until both instances show the same value, and not `before`. */
        const agree = (path, before) =>
          until(`the instances agree on a new ${path}`, async () => {
            const [here, there] = [await valueAt(one, path), await valueAt(other, path)];
            assert.notEqual(here, "status 500", path);
            return here === there && here !== before && here !== "fallback" && here;
          });
        for (const [name, run] of Object.entries(STEPS))
          await step(name, () => run({ one, other, db, agree, revalidate, start, cacheComponents }));
      }),
    );
    // The other instances have stopped. Their background writes would leave traces of a journal in the empty database.
    await step("a new instance serves the build output after the database is lost", async () => {
      await db.call("CONFIG", "RESETSTAT");
      await db.call("FLUSHALL");
      await start(checkSourcePages);
    });
    await step("a read-only file system is enough", async () => assert.deepEqual(listing(), filesBefore));
  } finally {
    db.socket.destroy();
    await server.stop();
    rmSync(standalone, { recursive: true, force: true });
  }
  return failures;
}

/** The `files` and `check` of a kind of project. */
export function site({ cacheComponents }) {
  async function check(folder, { served, shell }) {
    let fetches = 0;
    const data = createServer((_, response) => response.end(`data ${++fetches}`));
    await new Promise((done) => data.listen(0, "127.0.0.1", done));
    process.env.DATA_URL = `http://127.0.0.1:${data.address().port}/`;
    try {
      await build(folder, shell);
      return (await visit(folder, served, cacheComponents)).join("\n") || "PONG 1";
    } finally {
      data.close();
      data.closeAllConnections();
    }
  }
  return { files: filesOf(cacheComponents), check };
}
