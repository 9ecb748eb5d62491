// A Worker with the NextCacheObject of an OpenNext site. It replaces Date.now, so that the entries never age.
import { NextCacheObject, openNextCache } from "cachelet/durable-object";
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { comparison } from "../../05911d7/scenarios/shared.mjs";

/** In the future, so that the object's alarms do not fire. */
const WRITTEN_AT = Date.UTC(2120, 0, 1);
const REVALIDATED_AT = WRITTEN_AT + 10_000;
const READ_AT = WRITTEN_AT + 20_000;

let now = WRITTEN_AT;
Date.now = () => now;

export class Cache extends NextCacheObject {
  dump() {
    return { tables: Dumping.prototype.dump.call(this), entries: [...this.ctx.storage.kv.list()] };
  }
}

const page = (tag) => ({ type: "app", html: "<p>猫</p>".repeat(200), meta: { headers: { "x-next-cache-tags": tag } } });

const FRESH = [
  ["/fresh", page("fresh"), "cache"],
  ["response", { kind: "FETCH", data: { url: "https://example.com/", body: "e30=" }, tags: ["fresh"] }, "fetch"],
  ["result", { value: "cached", tags: ["fresh"], expire: 3600, timestamp: WRITTEN_AT }, "composable"],
];

/** Sets the globals that OpenNext provides to a request. The build has no prerendered pages. */
function startRequest(env, ctx) {
  const ASSETS = { fetch: async () => new Response(null, { status: 404 }) };
  globalThis[Symbol.for("__cloudflare-context__")] = { env: { ...env, ASSETS }, ctx };
  globalThis.process ??= { env: {} };
  process.env.OPEN_NEXT_BUILD_ID = "build";
}

async function create({ incrementalCache, tagCache }, object) {
  await tagCache.getLastRevalidated(["fresh"]);
  for (const [key, value, type] of [...FRESH, ["/stale", page("stale")], ["/expired", page("expired")]]) {
    await incrementalCache.get(key, type);
    await incrementalCache.set(key, value, type);
  }
  now = REVALIDATED_AT;
  await tagCache.writeTags(["expired", { tag: "stale", stale: now, expire: now + 3_600_000 }]);
  return object.dump();
}

async function verify({ incrementalCache, tagCache }, object) {
  const { problems, same } = comparison();
  now = READ_AT;
  for (const [key, value, type] of FRESH) {
    const entry = await incrementalCache.get(key, type);
    same(key, [entry?.value, entry?.lastModified], [value, WRITTEN_AT]);
    same(`${key} was revalidated`, await tagCache.hasBeenRevalidated(["fresh"], entry?.lastModified), false);
  }
  const stale = await incrementalCache.get("/stale");
  same("/stale", [stale?.value, await tagCache.isStale(["stale"], stale?.lastModified)], [page("stale"), true]);
  same("/expired", await incrementalCache.get("/expired"), null);
  same("time of a revalidated tag", await tagCache.getLastRevalidated(["expired"]), REVALIDATED_AT);
  same("time of another tag", await tagCache.getLastRevalidated(["fresh"]), 0);
  await tagCache.writeTags(["fresh"]);
  same("new revalidation", await incrementalCache.get("/fresh"), null);

  // The object's key-value storage records that it has been used, so a missing history counts as lost.
  await object.call("FLUSHALL");
  same("time after FLUSHALL", await tagCache.getLastRevalidated(["other"]), READ_AT);
  return problems;
}

export default {
  async fetch(request, env, ctx) {
    startRequest(env, ctx);
    const route = { "/create": create, "/verify": verify }[new URL(request.url).pathname];
    return Response.json(await route(openNextCache({ binding: "CACHE", timeout: 0 }), env.CACHE.getByName("next")));
  },
};
