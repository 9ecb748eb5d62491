// The CPU time that `cachelet serve` and Redis 8.8 spend on a request from redis-benchmark, with 50 connections.
import { createHash } from "node:crypto";
import { referenceServer } from "../../scripts/servers.mjs";
import { isSelected, median, ratio, table } from "./measure.mjs";
import { redisBenchmarkCommand, startCachelet, startEcho, startRedis } from "./peers.mjs";
import { COMMANDS, LIMITER, LIMITER_ARGUMENTS } from "./workloads.mjs";

const ROUNDS = 5;
const KEYS = 100_000;

/** Requests in one measurement, by pipeline depth. */
const REQUESTS = { 1: 15_000, 16: 96_000, 64: 160_000 };

const limiterSha = createHash("sha1").update(LIMITER).digest("hex");
const WORKLOADS = {
  SET: COMMANDS.SET,
  GET: COMMANDS.GET,
  ZADD: COMMANDS.ZADD,
  "ZRANGE of ten": COMMANDS.ZRANGE,
  "EVAL of a rate limiter": ["EVAL", LIMITER, "1", "limit:__rand_int__", ...LIMITER_ARGUMENTS],
  "EVALSHA of a rate limiter": ["EVALSHA", limiterSha, "1", "limit:__rand_int__", ...LIMITER_ARGUMENTS],
};

/** Nanoseconds of a server's CPU time per request. */
function measure(server, command, pipeline) {
  const requests = REQUESTS[pipeline] / (command[0].startsWith("EVAL") && pipeline > 1 ? 4 : 1);
  const before = server.processorTime();
  redisBenchmarkCommand(server.port, { command, pipeline, requests, keys: KEYS });
  return ((server.processorTime() - before) * 1e6) / requests;
}

export async function run({ against }) {
  const servers = { Cachelet: await startCachelet() };
  if (against !== undefined) servers.before = await startCachelet([], against);
  const names = Object.keys(servers);
  servers["Redis 8.8"] = await startRedis([], await referenceServer("redis8"));
  const echo = await startEcho();
  if (echo.processorTime() === undefined) throw new Error("this benchmark reads CPU times from Linux's /proc");
  for (const { port } of Object.values(servers)) {
    const once = { pipeline: 1, requests: 1, keys: 1, clients: 1 };
    redisBenchmarkCommand(port, { command: ["SCRIPT", "LOAD", LIMITER], ...once });
    for (const command of [COMMANDS.SET, COMMANDS.ZADD]) {
      redisBenchmarkCommand(port, { command, pipeline: 64, requests: 6 * KEYS, keys: KEYS });
    }
  }
  const results = {};
  const rows = [["ns of CPU time per request", ...Object.keys(servers), ...names.map((name) => `${name} / Redis`), "Node alone / Redis"]];
  for (const [workload, command] of Object.entries(WORKLOADS)) {
    for (const pipeline of Object.keys(REQUESTS).map(Number)) {
      const title = `${workload}, P=${pipeline}`;
      if (!isSelected(title)) continue;
      const subjects = Object.entries(workload === "SET" ? { ...servers, echo } : servers);
      for (const [, server] of subjects) measure(server, command, pipeline);
      const rounds = Array.from({ length: ROUNDS }, () => subjects.map(([, server]) => measure(server, command, pipeline)));
      const row = Object.fromEntries(subjects.map(([name], i) => [name, median(rounds.map((round) => round[i]))]));
      results[title] = row;
      const ratios = [...names, "echo"].map((name) => (name in row ? ratio(row[name], row["Redis 8.8"]) : ""));
      rows.push([title, ...Object.keys(servers).map((name) => row[name].toFixed(0)), ...ratios]);
    }
  }
  table(rows);
  for (const server of [...Object.values(servers), echo]) server.stop();
  return results;
}
