// The scenes that the request view plays, and the findings of the design exercise, come from the engines' traffic.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { runDrill } from "../../www/design/drills.js";
import { loadAt, planPlayback } from "../../www/flow/playback.js";
import { assertSolves, atStep } from "./lessons/play.mjs";

function playbackOf(id, step) {
  let playback;
  atStep(id, step, (play) => {
    assertSolves(play, play.step.solutions[0]);
    playback = planPlayback(play.world.trace.scene);
  });
  return playback;
}

for (const [name, id, step, story] of [
  ["hits and misses", "08a-cache-aside", 3, /miss: \(nil\).*→ Database.*SET product.*hit: \d+/s],
  ["a blocking pop", "04-lists", 3, /BLPOP.*Console B is blocked.*LPUSH.*Redis → Console B: mails hi/s],
  [
    "a stale read",
    "19b-replication-lag",
    2,
    /M → R: SET price 30 \(not delivered\).*R → Client: 20.*M → R: SET price 30\n.*R → Client: 30/s,
  ],
  [
    "a lost write",
    "20-failover",
    4,
    /R1 → R2: SET order:3 paid \(not delivered\).*promoted R2.*R2 → R1: Full copy.*R1 → Client: \(nil\)/s,
  ],
  ["a redirect", "21-slots", 2, /Client → A: MSET.*A → Client: MOVED.*Client → B: MSET.*B → Client: OK/s],
  ["a migration", "22-resharding", 3, /MIGRATE.*C → D: RESTORE-ASKING order:1.*C → Client: OK.*C → Client: ASK/s],
])
  test(`the events describe ${name}`, () =>
    assert.match(
      playbackOf(id, step)
        .events.map(({ text }) => text)
        .join("\n"),
      story,
    ));

test("the database's queue grows and drains in a stampede, but not with a lock", () => {
  const [without, withLock] = [1, 3].map((step) => {
    const playback = playbackOf("08c-stampede", step);
    return Array.from({ length: 201 }, (_, index) => loadAt(playback, "Database", (index * playback.duration) / 200));
  });
  assert.deepEqual([Math.max(...without), without.at(-1), Math.max(...withLock)], [100, 0, 1]);
  assert.ok(new Set(without.slice(0, without.indexOf(100))).size > 5);
});

test("ten commands take ten round trips, or one as a pipeline", () => {
  const { messages } = playbackOf("07a-round-trips", 1);
  const departures = (client) => new Set(messages.filter(({ from }) => from === client).map(({ start }) => start)).size;
  assert.deepEqual([messages.length, departures("Sequential"), departures("Pipeline")], [40, 10, 1]);
});

test("a long action is truncated, and says so", () =>
  atStep("01-counters", 1, (play) => {
    play.run("1000x PING");
    const { messages, omitted } = planPlayback(play.world.trace.scene);
    assert.deepEqual([messages.length, omitted], [1200, 800]);
  }));

const DESIGN = {
  cart: "hash",
  ranking: "zset",
  eviction: "volatile-lru",
  persistence: "everysec",
  topology: "shards",
  confirm: "master",
};

for (const [drill, change, failure] of [
  ["spike", {}, /^$/],
  ["spike", { topology: "sentinel" }, /^The busiest node got 200,000/],
  ["spike", { eviction: "noeviction" }, /OOM/],
  ["spike", { eviction: "allkeys-lru" }, /Eviction removed/],
  ["spike", { cart: "string" }, /cart has 10 of 20/],
  ["spike", { ranking: "hash" }, /transferred 20 shows/],
  ["outage", { topology: "single" }, /^$/],
  ["outage", { confirm: "replica" }, /^0 of 10 orders/],
  ["outage", { persistence: "none", topology: "cluster" }, /lost 10/],
  ["outage", { persistence: "rdb", topology: "sentinel" }, /lost 10/],
  ["partition", {}, /^Orders still failed[^.]*\.$/],
  ["partition", { topology: "single" }, /^Orders still failed[^.]*\.$/],
  ["partition", { topology: "cluster" }, /^The partition lost 3/],
  ["partition", { topology: "sentinel" }, /^The partition lost 3/],
  ["partition", { topology: "sentinel", confirm: "replica" }, /^$/],
])
  test(`design: ${drill} with ${JSON.stringify(change)}`, () => {
    const { findings } = runDrill(openSync, drill, { ...DESIGN, ...change });
    assert.match(findings.flatMap(({ isMet, text }) => (isMet ? [] : [text])).join(" "), failure);
  });
