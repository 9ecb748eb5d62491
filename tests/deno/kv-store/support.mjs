// Helpers for the tests that ../kv-store.test.mjs runs in Deno. Their argument is a directory for KV files.
import assert from "node:assert/strict";
import { open } from "cachelet";
import { openShared } from "cachelet/deno";
import { denoKV } from "cachelet/storage/deno-kv";
import { contentsOf } from "../../released/read.mjs";
import { differences } from "../../released/steps.mjs";

export const newKv = () => Deno.openKv(`${Deno.args[0]}/${crypto.randomUUID()}.db`);

/** Defines a test that gets an empty KV file. */
export function test(name, run) {
  Deno.test(name, async () => {
    using kv = await newKv();
    await run(kv);
  });
}

export const readFixture = (path, reviver) =>
  JSON.parse(Deno.readTextFileSync(new URL(`../../released/${path}`, import.meta.url)), reviver);

export const entriesOf = (kv, prefix = []) => Array.fromAsync(kv.list({ prefix }));
export const metadataKey = (name) => ["cachelet", ".shared", name, "layout"];

/** Opens a shared database, calls `use` and closes it. */
export async function withShared(name, options, use = () => {}) {
  await using db = await openShared(name, options);
  return await use(db);
}

/** Opens a single-owner database, calls `use` and closes it. */
export async function withOwner(kv, use, { prefix, ...options } = {}) {
  await using db = await open({ storage: denoKV(kv, { prefix }), ...options });
  return await use(db);
}

/** Wraps a KV handle so that each request runs through `around(kind, send, keys)`. `keys` are those that a commit sets. */
export function intercept(kv, around) {
  return {
    get: (...args) => around("get", () => kv.get(...args), []),
    getMany: (...args) => around("getMany", () => kv.getMany(...args), []),
    async *list(...args) {
      yield* await around("list", () => Array.fromAsync(kv.list(...args)), []);
    },
    watch: (...args) => kv.watch(...args),
    atomic() {
      const commit = kv.atomic();
      const keys = [];
      const wrapper = {
        check: (...args) => (commit.check(...args), wrapper),
        set: (key, ...args) => (keys.push(key), commit.set(key, ...args), wrapper),
        delete: (key) => (commit.delete(key), wrapper),
        commit: () => around("commit", () => commit.commit(), keys),
      };
      return wrapper;
    },
  };
}

/** Whether a commit that sets these keys creates or publishes a database. */
export const publishes = (keys) => keys.some((key) => key.at(-1) === "layout");

/**
 * Holds the first request for which `matches(kind, keys)` is true. `reached` resolves then, and `resume()` sends it.
 * With `holdsAll`, all later requests wait too, as in a process that is suspended or, without `resume()`, killed.
 */
export function holdAt(kv, matches, { holdsAll = false } = {}) {
  const [reached, resumed] = [Promise.withResolvers(), Promise.withResolvers()];
  let isReached = false;
  const held = intercept(kv, async (kind, send, keys) => {
    if (isReached ? holdsAll : matches(kind, keys)) {
      isReached = true;
      reached.resolve();
      await resumed.promise;
    }
    return send();
  });
  return { kv: held, reached: reached.promise, resume: resumed.resolve };
}

/** Asserts that a shared database has the given result of `contentsOf()`. */
export async function assertContents(shared, expected, { databases = 16 } = {}) {
  // contentsOf() needs an in-process database.
  await using copy = await open({ databases });
  await using client = shared.client().binary();
  for (let database = 0; database < databases; database++) {
    copy.select(database);
    await client.select(database);
    const keys = await client.keys("*");
    const pipeline = client.pipeline();
    for (const key of keys) pipeline.pexpiretime(key).dump(key);
    const replies = keys.length > 0 ? await pipeline.exec() : [];
    keys.forEach((key, i) => copy.call("RESTORE", key, Math.max(replies[2 * i], 0), replies[2 * i + 1], "ABSTTL"));
  }
  assert.deepEqual(differences(await contentsOf(copy, databases), expected), []);
}

/** Asserts that the default prefix contains the database `name`, and no leftovers of the old store or of other attempts. */
export async function assertOnlyDatabase(kv, name) {
  const { id } = (await kv.get(metadataKey(name))).value;
  const others = (await entriesOf(kv, ["cachelet"])).filter(({ key }) => key[3] !== id).map(({ key }) => key);
  assert.deepEqual(others, [["cachelet", ".shared"], metadataKey(name), ["cachelet", "manifest"]]);
  assert.equal((await kv.get(["cachelet", ".shared"])).value, true);
}
