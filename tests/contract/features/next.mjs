// The cache handlers of cachelet/next.
import { cacheHandler, directiveHandler } from "cachelet/next";
import { check, feature, same, scenario } from "../registry.mjs";

// Reads and writes report their errors to `onError`. Only a revalidation rejects.
feature("next", { title: "Next.js cache handlers", isNodeOnly: true, errors: ({ errorsOf }) => errorsOf("pipelines") });

scenario("next", "revalidating several tags expires pages and cached functions", async (context) => {
  const { client, disruptWrite, eventually } = context;
  const options = { timeout: 0, onError() {} };
  const Handler = cacheHandler(client, options);
  const directive = directiveHandler(client, options);
  // These tags are in different hash slots.
  const tags = ["a", "b", "{c}", "kept"];

  const isCached = async (tag) => [
    Boolean(await new Handler().get(`/${tag}`, { kind: "APP_PAGE" })),
    Boolean(await directive.get(tag, ["_N_T_/"])),
  ];
  async function render(tag) {
    const handler = new Handler();
    await handler.get(`/${tag}`, { kind: "APP_PAGE" });
    await handler.set(`/${tag}`, { kind: "APP_PAGE", headers: { "x-next-cache-tags": `${tag},_N_T_/` } });
    await directive.get(tag, ["_N_T_/"]);
    const timestamp = performance.timeOrigin + performance.now();
    const lifetime = { stale: 60, revalidate: 600, expire: 600 };
    await directive.set(tag, { value: new Response(tag).body, tags: [tag], timestamp, ...lifetime });
    same(await isCached(tag), [true, true], `whether ${tag} is cached`);
  }

  for (const tag of tags) await render(tag);
  const revalidate = () => new Handler().revalidateTag(tags.slice(0, 3));
  const { error } = await disruptWrite("RPUSH", revalidate);
  if (error) await revalidate();
  await eventually("the other entries are served", async () => !(await isCached("kept")).includes(false));
  for (const tag of tags.slice(0, 3)) check(!(await isCached(tag)).includes(true), `${tag} has expired`);
  await render("a");
});
