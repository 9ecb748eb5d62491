// @ts-check
// The CPU time that `cachelet serve` and Redis spend on page-sized values, in pipelines over one TCP connection.
import { redisJsonServer, referenceServer } from "../../scripts/servers.mjs";
import { Subject } from "./commands/subject.mjs";
import { encode, times } from "./commands/workload.mjs";
import { isSelected, median, table } from "./measure.mjs";
import { startCachelet, startRedis } from "./peers.mjs";
import { html, json } from "./samples.mjs";

const ROUNDS = 31;
const WARM_UP_ROUNDS = 8;
const KEYS = 50;
const CALLS = 200;
const TARGET = 1.5;

/** @typedef {{ title: string, baseline: "Redis" | "RedisJSON", write: string[], read?: string }} Case */

/** @returns {Case[]} */
function cases() {
  const page = html(50_000);
  /** @type {(title: string, text: string) => Case} */
  const document = (title, text) => ({
    title: `JSON.SET of ${title}`,
    baseline: "RedisJSON",
    write: ["JSON.SET", "$", text],
  });
  return [
    { title: "GET of 50 KB", baseline: "Redis", write: ["SET", page], read: "GET" },
    { title: "SET of 50 KB", baseline: "Redis", write: ["SET", page] },
    document("2 KB", json(2_000)),
    document("50 KB", json(50_000)),
    document("50 KB, not ASCII", json(50_000, { isAscii: false })),
  ];
}

/** @param {{ against?: string }} options */
export async function run({ against }) {
  const builds = [new Subject("Cachelet", await startCachelet())];
  if (against !== undefined) builds.push(new Subject("before", await startCachelet([], against)));
  const withJson = await redisJsonServer();
  const baselines = {
    Redis: new Subject("Redis", await startRedis([], await referenceServer("redis8"))),
    RedisJSON: new Subject("RedisJSON", await startRedis(withJson.args, withJson.program)),
  };
  for (const subject of builds) await subject.warmUp();
  const names = builds.map(({ name }) => name);
  const rows = [["µs of CPU time", ...names, "baseline", ...names.map((name) => `${name} / baseline`), "target"]];
  const nothing = encode([["PING"]]);
  for (const { title, baseline, write, read } of cases().filter((one) => isSelected(one.title))) {
    const [name, ...rest] = write;
    const writes = encode(times(CALLS, (call) => [name, `key:${call % KEYS}`, ...rest]));
    const measured = read ? encode(times(CALLS, (call) => [read, `key:${call % KEYS}`])) : writes;
    const subjects = [...builds, baselines[baseline]];
    /** @type {number[][]} */
    const samples = subjects.map(() => []);
    for (const subject of subjects) await subject.send(Buffer.concat([encode([["FLUSHALL"]]), writes]));
    for (let round = -WARM_UP_ROUNDS; round < ROUNDS; round++) {
      for (const [index, subject] of subjects.entries()) {
        const time = await subject.measure([nothing, measured, nothing]);
        if (round >= 0) samples[index].push((1_000 * time.measured) / CALLS);
      }
    }
    for (const subject of subjects) await subject.checkErrors(title);
    const all = samples.map(median);
    // The machine's speed changes between rounds, so each ratio compares the samples of one round.
    const floors = samples[builds.length];
    const ratios = builds.map((_, index) => median(samples[index].map((time, round) => time / floors[round])));
    const verdict = `${TARGET}: ${ratios[0] <= TARGET ? "met" : "MISSED"}`;
    rows.push([title, ...all.map((time) => time.toFixed(1)), ...ratios.map((one) => one.toFixed(2)), verdict]);
  }
  table(rows);
  for (const subject of [...builds, ...Object.values(baselines)]) subject.stop();
  return rows;
}
