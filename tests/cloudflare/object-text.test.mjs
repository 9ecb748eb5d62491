// Strings that are not ASCII read the same from an object before and after the isolate changes its decoder.
import assert from "node:assert/strict";
import { test } from "node:test";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const source = `
import { cacheletClient, CacheletObject } from "cachelet/durable-object";
export class Cache extends CacheletObject {}

const PAGE = "\\ufeff<p>Café, その 😀</p>".repeat(1000);
const PARTS = [0x41, 0x80, 0xbf, 0xc0, 0xc3, 0xe0, 0xed, 0xa0, 0xef, 0xbb, 0xf0, 0xf4, 0x90, 0xff];

/** Every sequence of three such bytes, and one that is cut off at the end. */
const INVALID = Uint8Array.from([
  ...PARTS.flatMap((a) => PARTS.flatMap((b) => PARTS.flatMap((c) => [a, b, c, 0x20]))),
  ...[0xf0, 0x9f, 0x98],
]);

export default {
  async fetch(request, env) {
    let slices = 0;
    const prototype = globalThis.Buffer?.prototype ?? {};
    const { utf8Slice } = prototype;
    prototype.utf8Slice = function (...range) {
      slices++;
      return utf8Slice.apply(this, range);
    };
    const cache = cacheletClient(env.CACHE, "text");
    await cache.mset("page", PAGE, "invalid", INVALID, "short", "é");
    const expected = JSON.stringify([PAGE, new TextDecoder().decode(INVALID), "é"]);
    const rounds = [];
    for (let round = 0; round < 20; round++) {
      const isSame = JSON.stringify(await cache.mget("page", "invalid", "short")) === expected;
      rounds.push({ isSame, usesBuffer: slices > 0 });
    }
    return Response.json(rounds);
  },
};`;

for (const [name, hasBuffer, compatibilityDate] of [
  ["with Buffer", true, "2026-12-01"],
  ["without Buffer", false, "2025-01-01"],
]) {
  test(`valid and invalid UTF-8 decode as in TextDecoder, in a Worker ${name}`, async (t) => {
    const worker = startWorker(await bundleWorker(source), { compatibilityDate, durableObjects: { CACHE: "Cache" } });
    t.after(() => worker.dispose());
    const rounds = await (await worker.dispatchFetch("http://worker/")).json();
    assert.deepEqual(rounds[0], { isSame: true, usesBuffer: false });
    assert.deepEqual(rounds.at(-1), { isSame: true, usesBuffer: hasBuffer });
    assert.ok(rounds.every(({ isSame }) => isSame));
  });
}
