// Pages that follow a key in a CacheletObject, beside a hand-written Durable Object that broadcasts on WebSockets.
// As in cloudflare.mjs, times are workerd's CPU time: medians of samples taken in turns, less that of an empty request.
//
//   npm run bench -- live                    build, then measure everything
//   node tests/bench/live.mjs download cpu   measure some groups of the existing build
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { sleep, until } from "../support/wait.mjs";
import { withWorkerd } from "./cloudflare/runtime.mjs";
import { FOLLOWED_KEY, openPage, SECRET, startProxy } from "./live/pages.mjs";
import { median, ratio, table } from "./measure.mjs";

const PAGES = 1_000;
const PAGES_AT_ONCE = 50;
const KINDS = ["plain", "cachelet"];

/** One write to a key without followers is too short to measure. */
const WRITES_PER_SAMPLE = 20;

const verdict = (target, isMet) => `${target}: ${isMet ? "met" : "MISSED"}`;

let version = 0;
const nextValue = (bytes = 100) => `${++version};`.padStart(bytes, ".");

/** Returns the gzipped KB of a bundle's entry and its static imports. */
async function downloadSize(contents, splitting) {
  const { outputFiles, metafile } = await build({
    stdin: { contents, resolveDir: root },
    absWorkingDir: root,
    outdir: "out",
    bundle: true,
    minify: true,
    splitting,
    format: "esm",
    target: "es2025",
    external: ["react"],
    metafile: true,
    write: false,
  });
  const chunks = new Set(["out/stdin.js"]);
  for (const chunk of chunks) {
    for (const { path, kind, external } of metafile.outputs[chunk].imports)
      if (!external && kind === "import-statement") chunks.add(path);
  }
  const files = [...chunks].map((chunk) => outputFiles.find(({ path }) => path === join(root, chunk)));
  return files.reduce((sum, file) => sum + gzipSync(file.contents).length, 0) / 1024;
}

async function download() {
  const connect = `export { connect } from "cachelet/remote";`;
  const hooks = `${connect} export { useKey } from "cachelet/react";`;
  const rows = [["Download, minified and gzipped", "split, KB", "target", "single file, KB", "target"]];
  for (const [label, source] of [
    ["connect", connect],
    ["connect and useKey, without React", hooks],
  ]) {
    const sizes = [await downloadSize(source, true), await downloadSize(source, false)];
    rows.push([label, ...sizes.flatMap((size) => [size.toFixed(1), verdict("25 KB", size <= 25)])]);
  }
  return rows;
}

/** Runs `work` with a new workerd, a counting proxy for it, and `openObjects()`, which returns one object of each kind. */
function withObjects(work) {
  const options = {
    directory: join(import.meta.dirname, "live"),
    compatibilityFlags: ["unsafe_module"],
    bindings: { CACHELET_TOKEN: SECRET },
  };
  return withWorkerd(async (workerd) => {
    const proxy = await startProxy(Number(workerd.url.port));
    const opened = [];
    async function openObjects(name, pageCount, host = workerd.url.host) {
      const objects = KINDS.map((kind) => new FollowedObject(workerd, { kind, name }));
      opened.push(...objects);
      for (const object of objects) await object.openPages(host, pageCount);
      return objects;
    }
    try {
      return await work({ ...workerd, proxy, openObjects });
    } finally {
      await Promise.all(opened.flatMap(({ pages }) => pages.map((page) => page.close())));
      proxy.close();
    }
  }, options);
}

/** A Durable Object and its pages. Each page is a different user. */
class FollowedObject {
  pages = [];

  constructor(workerd, target) {
    this.workerd = workerd;
    this.target = target;
  }

  async openPages(host, count) {
    const { kind, name } = this.target;
    const value = nextValue();
    await this.broadcast(value);
    for (let first = 0; first < count; first += PAGES_AT_ONCE) {
      const length = Math.min(PAGES_AT_ONCE, count - first);
      const opening = Array.from({ length }, (_, at) => openPage[kind](`ws://${host}/${kind}/${name}`, first + at));
      this.pages.push(...(await Promise.all(opening)));
      await this.shows(value);
    }
  }

  shows(value) {
    return until("every page has the value", () => this.pages.every((page) => page.value === value), { intervalMs: 1 });
  }

  async broadcast(value = nextValue()) {
    await this.workerd.call("write", { ...this.target, key: FOLLOWED_KEY, values: [value] });
    await this.shows(value);
  }

  writeOtherKey(length) {
    return this.workerd.call("write", {
      ...this.target,
      key: "other",
      values: Array.from({ length }, () => nextValue()),
    });
  }
}

async function roundTrips({ proxy, openObjects }) {
  const objects = await openObjects("one", 1, proxy.host);
  const rows = [["Round trips until the page has a value, including the write", "plain", "Cachelet", "target"]];
  for (const [label, bytes] of Object.entries({ "100 bytes": 100, "64 KiB, which Cachelet does not push": 64 << 10 })) {
    const counts = [];
    for (const object of objects) {
      const [before, value] = [proxy.counts.roundTrips, nextValue(bytes)];
      const body = JSON.stringify({
        action: "write",
        argument: { ...object.target, key: FOLLOWED_KEY, values: [value] },
      });
      await (await fetch(`http://${proxy.host}`, { method: "POST", body })).json();
      await object.shows(value);
      counts.push(proxy.counts.roundTrips - before);
    }
    rows.push([label, ...counts, verdict("2", counts[1] <= 2)]);
  }
  return rows;
}

/** Returns the median CPU time of `work` for each object, in milliseconds. */
async function medians({ call, time, cpuMs }, objects, work, { rounds, warmUp, isHibernated = false }) {
  const overhead = [];
  const samples = objects.map(() => []);
  for (let round = -warmUp; round < rounds; round++) {
    if (isHibernated) await call("hibernate");
    for (const [index, object] of objects.entries()) {
      const { kind } = object.target;
      const wakes = (await call("wakes"))[kind];
      const start = cpuMs();
      await work(object);
      if (round < 0) continue;
      samples[index].push(cpuMs() - start);
      const hasWoken = (await call("wakes"))[kind] > wakes;
      if (hasWoken !== isHibernated) throw new Error(`the ${kind} object was ${hasWoken ? "not" : "already"} awake`);
      overhead.push(await time("nothing"));
    }
  }
  return samples.map((times) => median(times) - median(overhead));
}

const cpuRow = (label, [plain, ms], target = "") => [label, plain.toFixed(3), ms.toFixed(3), ratio(ms, plain), target];

async function cpu(workerd) {
  const crowded = await workerd.openObjects("crowded", PAGES);
  const all = [...(await workerd.openObjects("empty", 0)), ...crowded];
  const awake = { rounds: 41, warmUp: 10 };
  const hibernated = { rounds: 11, warmUp: 2, isHibernated: true };
  const followed = await medians(workerd, crowded, (object) => object.broadcast(), awake);
  const batches = await medians(workerd, all, (object) => object.writeOtherKey(WRITES_PER_SAMPLE), awake);
  const other = batches.map((ms) => ms / WRITES_PER_SAMPLE);
  const wake = await medians(workerd, all, (object) => object.writeOtherKey(1), hibernated);
  const wakeFollowed = await medians(workerd, crowded, (object) => object.broadcast(), hibernated);
  const growth = other[3] / other[1];
  return [
    ["CPU time of a write", "plain, ms", "Cachelet, ms", "× plain", "target"],
    cpuRow(
      `followed key, until ${PAGES} pages have it`,
      followed,
      verdict("3 × plain", followed[1] <= 3 * followed[0]),
    ),
    cpuRow("another key, no pages", other),
    cpuRow(
      `another key, ${PAGES} pages`,
      other.slice(2),
      `${verdict("1.2 × no pages", growth <= 1.2)} (${growth.toFixed(2)})`,
    ),
    cpuRow("wake-up and another key, no pages", wake),
    cpuRow(`wake-up and another key, ${PAGES} pages`, wake.slice(2)),
    cpuRow(`wake-up and followed key, ${PAGES} pages`, wakeFollowed),
  ];
}

/** Nothing forces hibernation here. An object has hibernated if the next write constructs it again. */
async function idle({ call, proxy, openObjects }) {
  const objects = await openObjects("idle", PAGES, proxy.host);
  const { counts } = proxy;
  const { connections } = counts;
  const before = await call("wakes");
  await until("every page has had a heartbeat", () => counts.socketsWithHeartbeat >= KINDS.length * PAGES);
  await sleep(1_000);
  const rested = await call("wakes");
  for (const object of objects) await object.broadcast();
  const after = await call("wakes");
  if (counts.connections !== connections) throw new Error("idle pages have reconnected");
  const wakes = KINDS.map((kind) => rested[kind] - before[kind]);
  const hibernated = KINDS.map((kind) => (after[kind] > rested[kind] ? "yes" : "no"));
  return [
    [`${PAGES} idle pages, across a heartbeat`, "plain", "Cachelet", "target"],
    ["hibernated", ...hibernated, verdict("yes", hibernated[1] === "yes")],
    ["wake-ups", ...wakes, verdict("0", wakes[1] === 0)],
  ];
}

const groups = {
  download,
  "round-trips": () => withObjects(roundTrips),
  cpu: () => withObjects(cpu),
  idle: () => withObjects(idle),
};

export async function run({ words = [] } = {}) {
  const unknown = words.find((word) => !Object.hasOwn(groups, word));
  if (unknown) throw new Error(`unknown group "${unknown}". Choose from: ${Object.keys(groups).join(", ")}`);
  const results = {};
  for (const name of words.length > 0 ? words : Object.keys(groups)) {
    results[name] = await groups[name]();
    console.log();
    table(results[name]);
  }
  return results;
}

if (process.argv[1] === import.meta.filename) await run({ words: process.argv.slice(2) });
