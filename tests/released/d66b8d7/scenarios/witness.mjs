// A Worker with two clusters that were resharded from two shards to three, and then restored to the time before that:
// `partial` only in its map, and `complete` in all objects but the witness. They also hold entries of Better Auth.
import { betterAuthStorage } from "cachelet/cache";
import { cluster } from "cachelet/durable-object";
import { Cache as Dumping } from "../../05911d7/scenarios/object-cluster.mjs";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";

export class Cache extends Dumping {}

const RESTORED = { partial: ["map"], complete: ["map", 0, 1, 2] };
const KEYS = ["a", "b", "c", "d"];
const CENTURY_SECONDS = 100 * 365 * 86_400;

const clientOf = (env, name) => cluster(env.CACHE, { name, shards: 2 });

/** Returns the new epoch. */
async function reshard(cache) {
  await cache.reshard(3);
  await until(async () => !(await cache.status()).isBusy);
  return (await cache.status()).epoch;
}

async function create(env) {
  const objects = {};
  const epochs = {};
  for (const [name, restored] of Object.entries(RESTORED)) {
    const cache = clientOf(env, name);
    const dumpOnce = async (members) => {
      for (const member of members)
        objects[`${name}:${member}`] ??= await env.CACHE.getByName(`${name}:${member}`).dump();
    };
    await betterAuthStorage(cache).set("session", "ada", CENTURY_SECONDS);
    await betterAuthStorage(cache).increment("attempts", CENTURY_SECONDS);
    for (const key of KEYS) await cache.set(key, "before");
    await dumpOnce(restored);
    epochs[name] = await reshard(cache);
    for (const key of KEYS) await cache.set(key, "after");
    await dumpOnce(["witness", "map", 0, 1, 2]);
  }
  return { objects, epochs };
}

async function verify(env, epochs) {
  const { problems, same } = comparison();
  for (const [name, value, shards] of [
    ["partial", "after", 3],
    ["complete", "before", 2],
  ]) {
    const cache = clientOf(env, name);
    for (const key of KEYS) same(`${name}: ${key}`, await cache.get(key), value);
    const status = await cache.status();
    same(`${name}: shards`, status.shards.length, shards);
    same(`${name}: reports a problem`, status.problem !== undefined, name === "partial");
    const auth = betterAuthStorage(cache);
    same(`${name}: Better Auth`, [await auth.get("session"), await auth.increment("attempts", 1)], ["ada", 2]);
  }
  // Only the witness still knows the epochs that the restore has undone.
  same("resharding uses a new epoch", (await reshard(clientOf(env, "complete"))) > epochs.complete, true);
  return problems;
}

export default {
  async fetch(request, env) {
    const route = { "/create": create, "/verify": verify }[new URL(request.url).pathname];
    return Response.json(await route(env, await request.json()));
  },
};
