// `cachelet/deno` beside plain Deno KV, in real Deno processes. docs/benchmarks.md describes the method.
//
//   npm run bench -- deno                        build, then measure everything
//   node tests/bench/deno.mjs contended file     measure some groups or stores of the existing build
//
// CACHELET_DENOKV names a `denokv` binary, and adds the stores `denokv` and `distant`.
import { strict as assert } from "node:assert";
import { STORES, withStore } from "./deno/runtime.mjs";
import { median, ratio, table } from "./measure.mjs";

const PROCESSES = 4;
const SUBJECTS = ["plain", "cachelet"];

const count = (value) => Math.round(value).toLocaleString("en-US");
const digits = (value) => (value >= 100 ? count(value) : value.toPrecision(3));
const verdict = (target, isMet) => `${target}: ${isMet ? "met" : "MISSED"}`;
const sum = (results, field) => results.reduce((total, result) => total + result[field], 0);

/** One process, with no other writer. */
async function alone(store) {
  const commits = (expected) => (result) => verdict(`commits = ${expected}`, result.commits === expected);
  const faster = ({ plain, cachelet }) => verdict(`${count(plain / cachelet)} × as fast ≥ 20`, plain >= 20 * cachelet);
  const cases = [
    ["SET", "write", commits(1)],
    ["50 concurrent SETs, 1 shard", "oneShard", commits(1)],
    ["50 concurrent SETs, 4 shards", "fourShards", commits(4)],
    ["GET, linearizable", "read"],
    ["GET, maxStale 1 s", "staleRead", faster],
    ["ZADD, 100,000 members", "zadd"],
    ["SET of 1 MiB", "largeWrite"],
    ["SET of 1 MiB, GET in another instance", "largeHandover"],
  ];
  const rows = [[`Alone, ${store}`, "plain, ms", "Cachelet, ms", "× plain", "commits", "reads", "target"]];
  for (const [label, workload, target] of cases) {
    const result = await withStore(store, async (start) => {
      const { call } = await start();
      const times = await call("time", { workload, rounds: 5, roundMs: 250 });
      return { ...times, ...(await call("requests", { workload })) };
    });
    const times = [result.plain, result.cachelet, result.cachelet / result.plain].map(digits);
    rows.push([label, ...times, result.commits, result.reads, target?.(result) ?? ""]);
  }
  return rows;
}

/** Returns the rounds of each subject. A round holds one result per process. */
function race(store, { workload, callers, isMetered, rounds, durationMs }) {
  return withStore(store, async (start) => {
    const processes = [];
    // One at a time, so that only the first process fills the database.
    while (processes.length < PROCESSES) {
      processes.push(await start());
      await processes.at(-1).call("join", { workload, isMetered });
    }
    const results = { plain: [], cachelet: [] };
    for (let round = 0; round < rounds; round++) {
      for (const subject of SUBJECTS) {
        const options = { subject, callers, durationMs, startAt: Date.now() + 100 };
        results[subject].push(await Promise.all(processes.map(({ call }) => call("contend", options))));
      }
    }
    if (workload === "counter") {
      const acknowledged = Object.fromEntries(SUBJECTS.map((name) => [name, sum(results[name].flat(), "count")]));
      for (const { call } of processes) assert.deepEqual(await call("totals"), acknowledged);
    }
    return results;
  });
}

const throughput = (round) => (1000 * sum(round, "count")) / Math.max(...round.map(({ elapsedMs }) => elapsedMs));

/** Four processes that write to one key as fast as they can. */
async function contended(store) {
  const cases = [
    ["Counter, 1 caller each", { workload: "counter", callers: 1 }],
    ["Counter, 8 callers each", { workload: "counter", callers: 8 }],
    ["ZADD, 100,000 members", { workload: "zadd", callers: 1 }],
  ];
  // A round must be long enough for every process to get several turns.
  const durationMs = store === "file" ? 1_500 : 3_000;
  const header = ["", "ops/s", "× plain", "shares, %", "longest, ms", "commits/op", "reads/op", "target"];
  const rows = [[`${PROCESSES} processes, ${store}`, ...header]];
  for (const [label, options] of cases) {
    const timed = await race(store, { ...options, rounds: 4, durationMs });
    const metered = await race(store, { ...options, rounds: 1, durationMs, isMetered: true });
    // The first round is a warm-up.
    const rate = (subject) => median(timed[subject].slice(1).map(throughput));
    for (const subject of SUBJECTS) {
      const rounds = timed[subject].slice(1);
      const typical = rounds.find((round) => throughput(round) === rate(subject));
      const shares = typical.map((result) => Math.round((100 * result.count) / sum(typical, "count")));
      const [counts] = metered[subject];
      const hasTarget = subject === "cachelet" && options.workload === "counter";
      rows.push([
        subject === "plain" ? label : "",
        subject === "plain" ? "plain" : "Cachelet",
        count(rate(subject)),
        ratio(rate(subject), rate("plain")),
        shares.sort((a, b) => b - a).join(" "),
        count(Math.max(...rounds.flat().map(({ longestMs }) => longestMs))),
        ratio(sum(counts, "commits"), sum(counts, "count")),
        ratio(sum(counts, "reads"), sum(counts, "count")),
        hasTarget ? verdict("1 × plain", rate(subject) >= rate("plain")) : "",
      ]);
    }
  }
  return rows;
}

/** From `openShared()` to the first reply, in a new process. */
async function open(store) {
  const rows = [[`Opening, ${store}`, "ms", "reads", "read units", "KB read", "wasm memory, MB"]];
  for (const keys of [0, 10_000, 100_000]) {
    await withStore(store, async (start) => {
      const once = async (task, options) => {
        const deno = await start();
        return deno.call(task, { keys, ...options }).finally(deno.stop);
      };
      await once("fill");
      const { reads, readUnits, bytesRead, wasmBytes } = await once("open", { isMetered: true });
      const times = [];
      while (times.length < 5) times.push((await once("open")).ms);
      const figures = [median(times), reads, readUnits, bytesRead / 1024].map(count);
      rows.push([`${count(keys)} keys`, ...figures, (wasmBytes / 2 ** 20).toFixed(1)]);
    });
  }
  return rows;
}

/** Requests and billing units. They do not depend on the store, so this group uses Deno's in-memory KV. */
async function units() {
  const overwrite = (keys, writes, batch) => ["overwrite", { keys, writes, batch }, writes];
  const reads = (times, writesBetween) => ["reads", { times, writesBetween }, times];
  const minute = (activity) => ["wait", { activity, durationMs: 10_000 }, 1 / 6];
  const cases = [
    ["SET, 1,000 keys", ...overwrite(1_000, 20_000, 1)],
    ["SET, 100,000 keys", ...overwrite(100_000, 200_000, 1)],
    ["SET, 100,000 keys, 50 at a time", ...overwrite(100_000, 400_000, 50)],
    ["GET, no other writer", ...reads(1_000, 0)],
    ["GET after 1 write elsewhere", ...reads(10_000, 1)],
    ["GET after 100 writes elsewhere", ...reads(100, 100)],
    ["A minute idle", ...minute("none")],
    ["A minute subscribed", ...minute("subscribe")],
    ["A minute in BLPOP", ...minute("block")],
  ];
  const rows = [["Per operation", "commits", "write units", "deleted entries", "reads", "read units"]];
  for (const [label, task, options, operations] of cases) {
    const counts = await withStore("memory", async (start) => (await start()).call(task, options));
    const fields = ["commits", "writeUnits", "deletes", "reads", "readUnits"];
    rows.push([label, ...fields.map((field) => ratio(counts[field], operations))]);
  }
  return rows;
}

/** Rate limit decisions with a distant KV. The delay is added to a file, and leaves the processes mostly idle. */
async function limiter() {
  const roundTripMs = 100;
  const durationMs = 20_000;
  const cases = [
    { processes: 1 },
    { processes: 3 },
    { processes: 6 },
    { processes: 9 },
    { processes: 6, perSecond: 100 },
    { processes: 6, perSecond: 100, timeout: "5s" },
    { processes: 6, identifiers: 1 },
    { processes: 6, identifiers: 1, timeout: "5s" },
  ];
  const header = ["per second each", "identifiers", "timeout", "median, ms", "longest, ms", "failed, %", "allowed"];
  const rows = [[`Processes, KV ${roundTripMs} ms away`, ...header]];
  for (const { processes, perSecond = 10, identifiers = 1_000, timeout = "2s" } of cases) {
    const decisions = await withStore("file", async (start) => {
      const started = [];
      while (started.length < processes) {
        started.push(await start());
        await started.at(-1).call("openDistant", { roundTripMs });
      }
      const load = { options: { limit: 25, window: "1h", timeout }, identifiers, perSecond, durationMs };
      const startAt = (at) => Date.now() + 200 + (1000 * at) / perSecond / processes;
      return (
        await Promise.all(started.map(({ call }, at) => call("decide", { ...load, startAt: startAt(at) })))
      ).flat();
    });
    const times = decisions.map(({ ms }) => ms);
    const failed = ((100 * decisions.filter(({ failure }) => failure).length) / decisions.length).toFixed(1);
    const allowed = `${sum(decisions, "allowed")} of ${decisions.length}`;
    rows.push([
      processes,
      perSecond,
      identifiers,
      timeout,
      count(median(times)),
      count(Math.max(...times)),
      failed,
      allowed,
    ]);
  }
  return rows;
}

/** Each group returns a table, and runs once per store unless it has a store of its own. */
const groups = { alone, contended, open, units, limiter };
const OWN_STORES = { units: ["memory"], limiter: ["file"] };

export async function run({ words = [] } = {}) {
  const known = [...Object.keys(groups), ...STORES];
  const unknown = words.find((word) => !known.includes(word));
  if (unknown) throw new Error(`unknown group or store "${unknown}". Choose from: ${known.join(", ")}`);
  const chosen = (names) =>
    names.some((name) => words.includes(name)) ? names.filter((name) => words.includes(name)) : names;
  if (STORES.length === 1) console.log("Set CACHELET_DENOKV to the path of a denokv binary to measure a server too.");
  const results = {};
  for (const name of chosen(Object.keys(groups))) {
    for (const store of OWN_STORES[name] ?? chosen(STORES)) {
      const rows = await groups[name](store);
      results[`${name}, ${store}`] = rows;
      console.log();
      table(rows);
    }
  }
  return results;
}

if (process.argv[1] === import.meta.filename) await run({ words: process.argv.slice(2) });
