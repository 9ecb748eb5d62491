// Makes a local Deno.Kv behave like a distant one.
import { sleep } from "../../support/wait.mjs";

/** Returns a `kv` whose requests and replies each take half of `roundTripMs`. */
export function delayed(kv, roundTripMs) {
  async function send(request) {
    await sleep(roundTripMs / 2);
    const reply = await request();
    await sleep(roundTripMs / 2);
    return reply;
  }

  return {
    get: (key, options) => send(() => kv.get(key, options)),
    getMany: (keys, options) => send(() => kv.getMany(keys, options)),
    async *list(selector, options) {
      yield* await send(() => Array.fromAsync(kv.list(selector, options)));
    },
    atomic() {
      const operation = kv.atomic();
      const commit = operation.commit.bind(operation);
      return Object.assign(operation, { commit: () => send(commit) });
    },
    watch: (keys, options) => kv.watch(keys, options),
  };
}
