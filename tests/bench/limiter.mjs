// A sliding-window rate limiter run by EVALSHA, beside redis-server. It is measured in process and as pipelined RESP
// through the engine in CPU time, as in resp.mjs, and over TCP in wall-clock time.
import { inTurns, median, processorTime, ratio, table } from "./measure.mjs";
import { haveRedis, redisBenchmarkCommand, startCachelet, startRedis } from "./peers.mjs";
import { encodeCommand } from "../../dist/resp/codec.js";
import { builds, LIMITER, LIMITER_ARGUMENTS, sessionOf } from "./workloads.mjs";

const ROUNDS = 5;
const KEYS = 1000;

export async function run(options) {
  const rows = [["calls a second", "Cachelet", "redis-server", "ratio"]];
  const results = {};
  const add = (name, ours, theirs) => {
    results[name] = { ours, theirs };
    rows.push([name, ours.toFixed(0), theirs?.toFixed(0) ?? "", theirs ? ratio(ours, theirs) : ""]);
  };
  const redis = haveRedis() ? await startRedis() : undefined;
  if (!redis) console.log("redis-server is not here: no comparison");
  const db = (await builds(options)).Cachelet();
  const limit = db.script(LIMITER, { keys: 1 });
  const sha = db.scriptLoad(LIMITER);
  const command = ["EVALSHA", sha, "1", "limit:__rand_int__", ...LIMITER_ARGUMENTS];
  if (redis)
    redisBenchmarkCommand(redis.port, {
      command: ["SCRIPT", "LOAD", LIMITER],
      pipeline: 1,
      requests: 1,
      keys: 1,
      clients: 1,
    });

  /** redis-server's requests per second of CPU time, or of wall-clock time if the system does not report CPU time. */
  const theirs = (pipeline) => {
    if (!redis) return undefined;
    const requests = pipeline === 1 ? 30_000 : 200_000;
    const rates = [];
    for (let round = 0; round < ROUNDS; round++) {
      const before = redis.processorTime();
      const onTheClock = redisBenchmarkCommand(redis.port, { command, pipeline, requests, keys: KEYS });
      rates.push(before === undefined ? onTheClock : (requests / (redis.processorTime() - before)) * 1000);
    }
    return median(rates);
  };

  const pipelined = theirs(64);
  const { call } = await inTurns(
    {
      call: (times) => {
        for (let i = 0; i < times; i++) limit(`limit:${i % KEYS}`, ...LIMITER_ARGUMENTS);
      },
    },
    { times: 50_000, clock: processorTime },
  );
  add("in process, to redis-server's P=64", 1e9 / call, pipelined);
  const session = sessionOf(db);
  for (const pipeline of [1, 64]) {
    const batches = Array.from({ length: KEYS }, (_, at) =>
      Buffer.concat(
        Array.from({ length: pipeline }, (_, i) =>
          encodeCommand(["EVALSHA", sha, 1, `limit:${(at + 7 * i) % KEYS}`, ...LIMITER_ARGUMENTS]),
        ),
      ),
    );
    const { batch } = await inTurns(
      {
        batch: (times) => {
          for (let i = 0; i < times; i++) session(batches[i % KEYS]);
        },
      },
      { times: Math.round(50_000 / pipeline), clock: processorTime },
    );
    add(
      `RESP through the engine P=${pipeline}`,
      (1e9 * pipeline) / batch,
      pipeline === 64 ? pipelined : theirs(pipeline),
    );
  }
  await db.close();

  if (redis) {
    const cachelet = await startCachelet();
    redisBenchmarkCommand(cachelet.port, {
      command: ["SCRIPT", "LOAD", LIMITER],
      pipeline: 1,
      requests: 1,
      keys: 1,
      clients: 1,
    });
    for (const pipeline of [1, 16, 64]) {
      const requests = pipeline === 1 ? 30_000 : 100_000;
      const rates = { ours: [], theirs: [] };
      for (let round = 0; round < ROUNDS; round++) {
        for (const [name, { port }] of [
          ["ours", cachelet],
          ["theirs", redis],
        ])
          rates[name].push(redisBenchmarkCommand(port, { command, pipeline, requests, keys: KEYS }));
      }
      add(`TCP P=${pipeline}`, median(rates.ours), median(rates.theirs));
    }
    cachelet.stop();
    redis.stop();
  }
  table(rows);
  return results;
}
