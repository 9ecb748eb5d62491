// The stored example of shared format 1 stays readable and writable.
import assert from "node:assert/strict";
import { denoKV } from "cachelet/storage/deno-kv";
import { unpacked } from "../../released/steps.mjs";
import { assertContents, readFixture, test, withShared } from "./support.mjs";

for (const [name, databases] of [
  ["plain", 16],
  ["sharded", 1],
]) {
  test(`shared format 1: ${name} opens as released, after new writes and after a new snapshot`, async (kv) => {
    const entries = readFixture("shared-1/deno-kv.json", (_, value) =>
      value?.base64 === undefined ? value : unpacked(value),
    );
    for (const [key, value] of entries) await kv.set(key, value);
    await assert.rejects(denoKV(kv).open(), /openShared/);

    const expected = readFixture("shared-1/contents.json")[name];
    for (const count of [2, 3, 4]) {
      await withShared(name, { kv }, async (db) => {
        await assertContents(db, expected, { databases });
        assert.equal(await db.fcall("bump", "counter"), count);
        if (count === 3) await db.compact();
      });
      expected[0].counter.value = String(count);
    }
  });
}
