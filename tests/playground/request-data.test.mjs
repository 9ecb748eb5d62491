// The scenes that the request view plays, and the findings of the design exercise, come from the engines' traffic.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { runDrill } from "../../www/design/drills.js";
import { frameAt } from "../../www/flow/frame.js";
import { around, contains, overlaps, textWidth } from "../../www/flow/geometry.js";
import { layOut } from "../../www/flow/layout.js";
import { MARKS } from "../../www/flow/marks.js";
import { loadAt, planPlayback } from "../../www/flow/playback.js";
import { createScene } from "../../www/flow/scene.js";
import { assertSolves, atStep } from "./lessons/play.mjs";

const DESIGN = {
  cart: "hash",
  ranking: "zset",
  eviction: "volatile-lru",
  persistence: "everysec",
  topology: "shards",
  confirm: "master",
};

const playbacks = new Map();

function playbackOf(id, step) {
  const key = `${id} ${step}`;
  if (!playbacks.has(key))
    atStep(id, step, (play) => {
      assertSolves(play, play.step.solutions[0]);
      playbacks.set(key, planPlayback(play.world.trace.scene));
    });
  return playbacks.get(key);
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

test("each request of a crowd ends with the mark of its outcome", () => {
  const outcomes = (id, step) => {
    const marks = playbackOf(id, step).crowds[0].members.map(({ outcome }) => outcome);
    return Object.fromEntries(marks.map((mark) => [mark, marks.filter((one) => one === mark).length]));
  };
  assert.deepEqual(outcomes("08c-stampede", 1), { query: 100 });
  assert.deepEqual(outcomes("08c-stampede", 3), { query: 1, waited: 99 });
  assert.deepEqual(Object.keys(outcomes("08b-invalidation", 1)).sort(), ["hit", "stale"]);
  const shapes = ["hit", "miss", "stale", "waiting", "waited", "query", "queued"].map((mark) => MARKS[mark].path);
  assert.equal(new Set(shapes).size, shapes.length);
});

/** Many nodes with long names, four columns, and messages of different durations that cross. */
function tangle() {
  const nodes = [3, 4, 2, 1].flatMap((count, column) =>
    Array.from({ length: count }, (_, row) => ({ id: `A WIDE NAME 名前 ${column}${row}`, column })),
  );
  const scene = createScene(nodes);
  for (const [index, { id }] of nodes.entries()) {
    scene.notes.push({ at: 0, node: id, status: "a status that is far too long, for any box of any size" });
    for (const step of [1, 4])
      scene.messages.push({
        from: id,
        to: nodes[(index + step) % nodes.length].id,
        start: index % 3,
        end: 3 + step,
        label: "W".repeat(70),
        kind: "request",
      });
  }
  return planPlayback(scene);
}

const MOMENTS = process.env.CACHELET_ALL_CASES ? 60 : 5;
const SCENES = {
  "a stampede": () => playbackOf("08c-stampede", 1),
  "a stampede with a lock": () => playbackOf("08c-stampede", 3),
  "steady traffic": () => playbackOf("08a-cache-aside", 3),
  "a pipeline": () => playbackOf("07a-round-trips", 1),
  "two consoles": () => playbackOf("04-lists", 3),
  "a failover": () => playbackOf("20-failover", 4),
  "a migration": () => playbackOf("22-resharding", 3),
  "a hot key": () => playbackOf("22b-hot-keys", 1),
  "edge caches": () => playbackOf("22c-edge", 1),
  "nine servers": () => planPlayback(runDrill(openSync, "spike", { ...DESIGN, topology: "cluster" }).scene),
  "a tangle": tangle,
  "no messages": () => planPlayback(createScene([{ id: "Redis", column: 1 }])),
};

function assertApart(items, areOverlapping, what) {
  for (const [index, item] of items.entries())
    if (items.some((other, at) => at < index && areOverlapping(item, other))) assert.fail(`${what} overlap`);
}

function assertLegible(playback, layout, position) {
  const where = `At ${layout.bounds.width} px and position ${position}`;
  const { boxes, labels, packets } = frameAt(playback, layout, position);
  const squareOf = (mark) => around(mark, 2 * mark.radius - 0.01);
  const touch = (a, b) => Math.hypot(a.x - b.x, a.y - b.y) < a.radius + b.radius - 0.01;
  const inFlight = playback.messages.filter(({ depart, arrive }) => depart < position && position < arrive);
  assert.equal(packets.length, inFlight.length, `${where}, a message has no mark`);
  assertApart(packets, touch, `${where}, marks`);
  const areas = [...layout.boxes, ...labels.map(({ rect }) => rect)];
  assertApart(areas, overlaps, `${where}, boxes or labels`);
  assert.ok(
    [...areas, ...packets.map(squareOf)].every((rect) => contains(layout.bounds, rect)),
    `${where}, it is cropped`,
  );
  assert.ok(
    !packets.some((mark) => areas.some((area) => overlaps(area, squareOf(mark)))),
    `${where}, a mark covers text`,
  );
  for (const { box, texts, cells } of boxes) {
    assert.ok(texts.every(({ font }) => font.size >= 12));
    const parts = [
      ...texts.map((one) => around(one, textWidth(one.text, one.font), one.font.size)),
      ...cells.map(squareOf),
    ];
    assertApart(parts, overlaps, `${where}, parts of ${box.id}`);
    assert.ok(
      parts.every((part) => contains(box, part)),
      `${where}, ${box.id} overflows`,
    );
  }
}

for (const [name, create] of Object.entries(SCENES))
  test(`${name}: each server sees its true order, and each message has a mark that overlaps nothing`, () => {
    const playback = create();
    for (const { id } of playback.nodes.filter(({ column }) => column > 0)) {
      const seen = playback.messages
        .flatMap(({ from, to, start, end, depart, arrive }) =>
          to === id ? [[arrive, end]] : from === id ? [[depart, start]] : [],
        )
        .sort((a, b) => a[0] - b[0] || a[1] - b[1]);
      assert.ok(
        seen.every(([, time], index) => index === 0 || seen[index - 1][1] <= time),
        id,
      );
    }
    const moments = Array.from({ length: MOMENTS }, (_, index) =>
      Math.round(((index + 1) * playback.duration) / MOMENTS),
    );
    for (const [width, height] of [
      [288, 0],
      [336, 340],
      [600, 300],
      [800, 450],
    ]) {
      const layout = layOut(playback, width, height);
      assert.equal(layout.bounds.height, Math.max(height, layout.minHeight));
      for (const position of moments) assertLegible(playback, layout, position);
    }
  });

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
