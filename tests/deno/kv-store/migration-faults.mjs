// Migrations that are concurrent, killed, suspended or cut off from their replies.
import assert from "node:assert/strict";
import { openShared } from "cachelet/deno";
import { contentsOf } from "../../released/read.mjs";
import { until } from "../../support/wait.mjs";
import {
  assertContents,
  assertOnlyDatabase,
  entriesOf,
  holdAt,
  intercept,
  newKv,
  publishes,
  test,
  withOwner,
  withShared,
} from "./support.mjs";

const OPTIONS = { migrate: true, shards: 2 };

/** A store with a snapshot and a log. */
const { expected, objects } = await (async () => {
  using kv = await newKv();
  const expected = await withOwner(kv, async (db) => {
    db.set(
      "large",
      Uint8Array.from({ length: 100_000 }, (_, i) => (i * i) >>> 9),
    );
    await db.asyncClient().save();
    for (let i = 0; i < 3; i++) {
      db.rpush("list", i);
      await db.durable();
    }
    return contentsOf(db);
  });
  return { expected, objects: await entriesOf(kv) };
})();

const restoreOldStore = (kv) =>
  objects.reduce((commit, { key, value }) => commit.set(key, value), kv.atomic()).commit();

async function assertMigrated(kv, options = OPTIONS, name = "app") {
  await withShared(name, { kv, ...options }, (db) => assertContents(db, expected, { databases: 1 }));
  await assertOnlyDatabase(kv, name);
}

/**
 * Runs `scenario(kv, isChosen)` on a fresh store once for each request of a migration that passes the filter. A run starts
 * when the previous one has reached its request, so that their waits for the dead owner overlap.
 */
async function forEachRequest(filter, scenario) {
  let count = 0;
  using first = await newKv();
  await restoreOldStore(first);
  await withShared("app", {
    kv: intercept(first, (kind, send) => ((count += filter(kind) ? 1 : 0), send())),
    ...OPTIONS,
  });
  assert.ok(count >= 8, `only ${count} requests`);
  const runs = [];
  const failures = [];
  for (let n = 0; n < count; n++) {
    const kv = await newKv();
    await restoreOldStore(kv);
    const chosen = Promise.withResolvers();
    let seen = 0;
    const isChosen = (kind) => filter(kind) && seen++ === n && (chosen.resolve(), true);
    const run = scenario(kv, isChosen).catch((cause) =>
      failures.push(new Error(`Request ${n} of ${count}`, { cause })),
    );
    runs.push(run.finally(() => kv.close()));
    await Promise.race([chosen.promise, run]);
  }
  await Promise.all(runs);
  if (failures.length > 0) throw failures[0];
}

const isCommit = (kind) => kind === "commit";

Deno.test("after a kill at any request, the next instance finishes the migration", () =>
  forEachRequest(
    () => true,
    async (kv, isChosen) => {
      const victim = holdAt(kv, isChosen, { holdsAll: true });
      await Promise.race([victim.reached, withShared("app", { kv: victim.kv, ...OPTIONS })]);
      await assertMigrated(kv);
    },
  ),
);

Deno.test("an instance that is suspended at any commit and replaced does no harm when it resumes", () =>
  forEachRequest(isCommit, async (kv, isChosen) => {
    const sleeper = holdAt(kv, isChosen, { holdsAll: true });
    const reading = withShared("app", { kv: sleeper.kv, ...OPTIONS }, (db) => db.get("later"));
    await sleeper.reached;
    await withShared("app", { kv, ...OPTIONS }, (db) => db.set("later", "yes"));
    sleeper.resume();
    assert.equal(await reading, "yes");
    await withShared("app", { kv }, (db) => db.del("later"));
    await assertMigrated(kv);
  }),
);

for (const [fault, run] of Object.entries({
  "is applied and throws": (send) =>
    send().then(() => Promise.reject(new TypeError("error sending request: connection reset"))),
  "is applied twice": (send) => send().then(send),
})) {
  Deno.test(`a migration succeeds if any commit ${fault}`, () =>
    forEachRequest(isCommit, async (kv, isChosen) => {
      await withShared("app", { kv: intercept(kv, (kind, send) => (isChosen(kind) ? run(send) : send())), ...OPTIONS });
      await assertMigrated(kv);
    }),
  );
}

test("if the copy cannot be written, the migration fails and leaves only the old store", async (kv) => {
  await restoreOldStore(kv);
  const before = await entriesOf(kv);
  const isLarge = (keys) => keys.some((key) => key.includes("blob"));
  const full = intercept(kv, (_, send, keys) => (isLarge(keys) ? Promise.reject(new Error("disk is full")) : send()));
  const opening = openShared("app", { kv: full, migrate: true, commandTimeout: 2000 });
  await assert.rejects(opening, { name: "StorageError" });
  assert.deepEqual(await entriesOf(kv), before);
});

test("one instance migrates, and the others wait for it", async (kv) => {
  await restoreOldStore(kv);
  const first = holdAt(kv, (_, keys) => publishes(keys));
  const increment = (handle) => withShared("app", { kv: handle, ...OPTIONS }, (db) => db.incr("n"));
  const counts = [increment(first.kv)];
  await first.reached;
  let knocks = 0;
  const waiting = intercept(
    kv,
    (_, send, keys) => ((knocks += keys.some((key) => key[1] === ".knock") ? 1 : 0), send()),
  );
  counts.push(increment(waiting), increment(waiting));
  await until("the waiting instances have asked again", () => knocks > 2);
  first.resume();
  assert.deepEqual((await Promise.all(counts)).sort(), [1, 2, 3]);
  await withShared("app", { kv }, (db) => db.del("n"));
  await assertMigrated(kv);
});

test("instances that start at once all open the result", async (kv) => {
  await restoreOldStore(kv);
  const push = () => withShared("app", { kv, ...OPTIONS }, (db) => db.rpush("list", "more"));
  assert.deepEqual((await Promise.all(Array.from({ length: 6 }, push))).sort(), [4, 5, 6, 7, 8, 9]);
  await assertOnlyDatabase(kv, "app");
});

test("an unfinished migration leaves the old store usable, and a later one includes the new writes", async (kv) => {
  await restoreOldStore(kv);
  const victim = holdAt(kv, (_, keys) => publishes(keys), { holdsAll: true });
  openShared("abandoned", { kv: victim.kv, ...OPTIONS }).catch(() => {});
  await victim.reached;
  await withOwner(kv, (db) => db.rpush("list", "more"), { takeOver: true });
  assert.equal(await withShared("app", { kv, migrate: true }, (db) => db.llen("list")), 4);
  await assertOnlyDatabase(kv, "app");
});

test("the old objects are deleted after a kill, even without migrate", async (kv) => {
  await restoreOldStore(kv);
  let isPublished = false;
  const victim = holdAt(kv, (_, keys) => isPublished || ((isPublished = publishes(keys)), false), { holdsAll: true });
  openShared("app", { kv: victim.kv, ...OPTIONS }).catch(() => {});
  await victim.reached;
  await assertMigrated(kv, {});
});
