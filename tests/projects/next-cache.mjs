// A site of Next.js whose instances share their cache through a server: what one renders the others show, and so with tags.
import { strict as assert } from "node:assert";
import { createServer } from "node:http";
import { freePort, startServer } from "../clients/_server.mjs";
import { sleep } from "../support/wait.mjs";

const page = (body) => `import { cacheLife, cacheTag } from "next/cache";
import { connection } from "next/server";
import { Suspense } from "react";
${body}`;

/** The site: a page that is rendered ahead, one that is put together for each visitor of a part that is not, and fetched data. */
export const files = {
  "next.config.mjs": `import { join } from "node:path";
const here = (file) => join(import.meta.dirname, file);
export default {
  cacheComponents: true,
  cacheHandler: here("cache-handler.mjs"),
  cacheHandlers: { default: here("directive-handler.mjs") },
  cacheMaxMemorySize: 0,
};
`,
  "cache-handler.mjs": `import { cacheHandler } from "cachelet/next";
import { connect } from "cachelet/remote";
export default cacheHandler(() => connect(process.env.REDIS_URL), { onError: console.error });
`,
  "directive-handler.mjs": `import { directiveHandler } from "cachelet/next";
import { connect } from "cachelet/remote";
export default directiveHandler(() => connect(process.env.REDIS_URL), { onError: console.error });
`,
  "app/layout.js": "export default ({ children }) => <html><body>{children}</body></html>;\n",
  "app/page.js": page(`export default async function Page() {
  "use cache";
  cacheTag("front");
  cacheLife("days");
  return <p>{"value:" + crypto.randomUUID()}</p>;
}
`),
  "app/each/page.js": page(`async function part() {
  "use cache";
  cacheTag("part");
  cacheLife("days");
  return "value:" + crypto.randomUUID();
}
async function Each() {
  await connection();
  return <p>{await part()}</p>;
}
export default () => <Suspense><Each /></Suspense>;
`),
  "app/data/route.js": `import { connection } from "next/server";
export async function GET() {
  await connection();
  const response = await fetch(process.env.DATA_URL, { cache: "force-cache", next: { tags: ["data"] } });
  return new Response("value:" + (await response.text()));
}
`,
  "app/revalidate/route.js": `import { revalidateTag } from "next/cache";
export async function POST(request) {
  const { tag, profile } = await request.json();
  revalidateTag(tag, profile);
  return new Response("done");
}
`,
};

/** Builds it and asks two instances. */
export async function check(folder, { served, shell }) {
  const server = await startServer();
  let made = 0;
  const data = createServer((_, response) => response.end(`data ${++made}`));
  await new Promise((done) => data.listen(0, "127.0.0.1", done));
  process.env.DATA_URL = `http://127.0.0.1:${data.address().port}/`;
  // Images are often built where there is no server.
  process.env.REDIS_URL = `redis://127.0.0.1:${await freePort()}`;
  const start = "next start -H 127.0.0.1 -p $CACHELET_PORT";
  try {
    await shell(folder, "npx --no-install next build");
    process.env.REDIS_URL = `redis://127.0.0.1:${server.port}`;
    await served(folder, start, (one) =>
      served(folder, start, async (other) => {
        const text = async (port, path) =>
          /value:([\w -]+)/.exec(await (await fetch(`http://127.0.0.1:${port}${path}`)).text())?.[1];
        const revalidate = async (tag, profile) =>
          assert.equal(
            (
              await fetch(`http://127.0.0.1:${one}/revalidate`, {
                method: "POST",
                body: JSON.stringify({ tag, profile }),
              })
            ).status,
            200,
          );
        /** Waits until both show the same, and not what was there before. */
        const agree = async (path, before) => {
          for (let tries = 0; ; tries++) {
            const [here, there] = [await text(one, path), await text(other, path)];
            if (here && here === there && here !== before) return here;
            if (tries === 200) throw new Error(`${path}: ${here} at one, ${there} at the other, ${before} before`);
            await sleep(50);
          }
        };
        for (const [path, tag] of [
          ["/", "front"],
          ["/each", "part"],
          ["/data", "data"],
        ]) {
          const first = await agree(path);
          assert.equal(await text(other, path), first, path);
          await revalidate(tag, { expire: 0 });
          const second = await agree(path, first);
          await revalidate(tag, "max");
          await agree(path, second);
        }
      }),
    );
  } finally {
    data.close();
    data.closeAllConnections();
    assert.equal(await server.stop(), 0);
  }
  return "PONG 1";
}
