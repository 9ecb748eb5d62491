// One object full of sessions, beside a plain SQLite object with an expiry index in the same workerd.
import { sampleRequests, sampleWakeUps, slowestRow } from "../maxstorage/slowest.mjs";
import { count, inTurns, metered, sum, verdict } from "../maxstorage/workerd.mjs";
import { isSelected, median, ratio } from "../measure.mjs";
import { MIN_TTL_SECONDS, RECORD_BYTES } from "./data.mjs";

const WRITES_PER_REQUEST = 10_000;
const HOT_KEYS = 1_000;
const OVERWRITES = 3;

/** More sessions than memory holds, so that a measurement includes unloading and checkpoints. */
const CYCLE = 60_000;

/** The size that the manual recommends, and the most keys that a new object gets in such pipelines. */
const PIPELINE_LENGTH = 1_000;
const MAX_PIPELINED_KEYS = 200_000;

/** Writes every key from `first` on. Returns the largest size of the database between two requests. */
async function fill({ call }, target, { first = 0, sortedKeys } = {}) {
  let peak = 0;
  for (let at = first; at < target.keys; at += WRITES_PER_REQUEST) {
    const end = Math.min(at + WRITES_PER_REQUEST, target.keys);
    peak = Math.max(peak, await call("method", target, ["fill", at, end, { sortedKeys }]));
  }
  return peak;
}

/** Runs a command inside an object, which saves the time for RPC. */
async function repeatInside({ call }, target, command, times) {
  for (let done = 0; done < times; done += WRITES_PER_REQUEST)
    await call("method", target, ["repeat", { command, times: WRITES_PER_REQUEST, keys: target.keys }]);
}

async function* wake(workerd, plain, stored) {
  const samplers = [plain, stored, { kind: "Stored", name: "empty", keys: 0 }].map((target) => async () => {
    await workerd.call("stop", target);
    return workerd.time("repeat", target, { command: target.keys ? "get" : "miss", times: 1, keys: target.keys });
  });
  const [base, ms, empty] = await inTurns(workerd, samplers, { rounds: 21, warmUp: 4, summarize: median });
  const target = verdict(`3 × empty (${empty.toFixed(2)})`, ms <= 3 * empty);
  yield ["Wake-up to first reply, ms", base.toFixed(2), ms.toFixed(2), `${ratio(ms, empty)} × empty`, target];
}

async function* cpu(workerd, plain, stored) {
  const times = 200;
  // A median would leave out the checkpoints.
  const summarize = (samples) => (1_000 * sum(samples)) / samples.length / times;
  for (const [label, keys, factor] of [
    ["random", stored.keys, 4],
    ["hot", HOT_KEYS, 2],
  ]) {
    for (const command of ["get", "set", "renew"]) {
      await repeatInside(workerd, { ...stored, keys }, command, Math.min(keys, CYCLE / 2));
      const samplers = [plain, stored].map((target) => () => workerd.time("repeat", target, { command, times, keys }));
      const [base, own] = await inTurns(workerd, samplers, { rounds: 20, warmUp: 3, summarize });
      const target = verdict(`${factor} × plain`, own <= factor * base);
      yield [`${command}, ${label} keys, µs`, Math.round(base), Math.round(own), `${ratio(own, base)} ×`, target];
    }
  }
}

/** The action that sends one command for a random key among the first `keys`. */
const single = (command, keys) => ["repeat", { command, times: 1, keys }];

async function* slowest(workerd, plain, stored) {
  const row = (label, measure) => slowestRow(label, [plain, stored], measure);
  for (const [label, keys] of [
    ["random", stored.keys],
    ["hot", HOT_KEYS],
  ]) {
    for (const command of ["get", "set", "renew"])
      yield row(`${command}, ${label} keys`, (target) => sampleRequests(workerd, target, () => single(command, keys)));
  }
  const write = () => single("set", stored.keys);
  for (const command of ["get", "set"]) {
    const first = () => single(command, stored.keys);
    yield row(`${command} at a wake-up`, (target) => sampleWakeUps(workerd, target, first, write));
  }
}

/** Fills a new object. The plain one has no pipelines. */
async function* pipelines(workerd, _plain, stored) {
  const target = { kind: stored.kind, name: crypto.randomUUID() };
  const actionOf = (at) => ["pipeline", { first: at * PIPELINE_LENGTH, end: (at + 1) * PIPELINE_LENGTH }];
  const requests = Math.ceil(Math.min(stored.keys, MAX_PIPELINED_KEYS) / PIPELINE_LENGTH);
  const measure = () => sampleRequests(workerd, target, actionOf, requests);
  yield slowestRow(`pipeline of ${count(PIPELINE_LENGTH)}`, [undefined, target], measure, (medianMs) => 10 * medianMs);
  await workerd.call("method", target, ["call", "FLUSHALL"]);
}

async function* rows(workerd, plain, stored) {
  const measure = async (target, command, times) =>
    (await metered(workerd, target, () => repeatInside(workerd, target, command, times))).rowsWritten / times;
  const base = await measure(plain, "set", WRITES_PER_REQUEST);
  const own = await measure(stored, "set", CYCLE);
  yield ["Billed rows per overwrite", base.toFixed(3), own.toFixed(3), "", verdict("2.5", own <= 2.5)];
  // The first reads move recent writes out of memory.
  await repeatInside(workerd, stored, "get", CYCLE / 2);
  for (const policy of ["allkeys-lru", "noeviction"]) {
    await workerd.call("method", stored, ["call", "CONFIG", "SET", "maxmemory-policy", policy]);
    yield [`Billed rows per GET, ${policy}`, "", (await measure(stored, "get", CYCLE)).toFixed(3), "", ""];
  }
}

async function* space(workerd, plain, stored) {
  const live = stored.keys * RECORD_BYTES;
  let peak = 0;
  for (let pass = 0; pass < OVERWRITES; pass++) peak = Math.max(peak, await fill(workerd, stored));
  // The plain object updates its rows in place, so overwriting them would change little.
  const [base, own] = await Promise.all([plain, stored].map((target) => workerd.call("method", target, ["size"])));
  const label = `Space after ${OVERWRITES} overwrites, × live data`;
  yield [label, ratio(base, live), ratio(own, live), `peak ${ratio(peak, live)}`, verdict("2", own <= 2 * live)];
}

/** Lets all keys expire, with an alarm every half hour, as in an idle object. Only late expirations rewrite pages. */
async function* expiry(workerd, plain, stored) {
  const { call } = workerd;
  const results = [];
  for (const target of [plain, stored]) {
    const { rowsWritten } = await metered(workerd, target, async () => {
      for (let minutes = 30; minutes <= 25 * 60; minutes += 30) {
        await call("skip", null, { ms: 1_000 * (MIN_TTL_SECONDS + 60 * minutes) });
        await call("method", target, ["removeExpired"]);
        await call("idle", null, { ms: 300 });
      }
    });
    const left = await call("method", target, ["keyCount"]);
    if (left > 0) throw new Error(`${left} keys of ${target.kind} have not expired`);
    results.push(rowsWritten / target.keys);
    await call("skip", null, { ms: 0 });
  }
  yield ["Billed rows per expired key", ...results.map((rows) => rows.toFixed(3)), "", ""];
}

/** Yields the rows of the table for this number of sessions. */
export async function* measureObject(workerd, keys) {
  const targets = ["Plain", "Stored"].map((kind) => ({ kind, name: String(keys), keys }));
  yield [`${count(keys)} sessions`, "plain", "Cachelet", "ratio", "target"];
  const [plain, stored] = targets;
  const keyCount = (target) => workerd.call("method", target, ["keyCount"]);
  await fill(workerd, plain, { first: await keyCount(plain) });
  await fill(workerd, stored, { first: await keyCount(stored), sortedKeys: keys });
  // Replaces the keys in memory with some of every segment, as in real use.
  await metered(workerd, stored, () => fill(workerd, { ...stored, keys: Math.min(keys, CYCLE) }));
  for (const measure of [wake, cpu, slowest, pipelines, rows, space, expiry])
    if (isSelected(measure.name)) yield* measure(workerd, ...targets);
}
