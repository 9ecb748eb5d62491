// `cachelet serve --workers` under redis-benchmark: the CPU time of a GET over TCP with one and two workers, relative
// to redis-server's. Also measures the time from a worker's crash to the first write that its replica accepts.
import { Raw, startServer } from "../clients/_server.mjs";
import { median, ratio, table } from "./measure.mjs";
import { haveRedis, processorTimeOf, redisBenchmarkCommand, startRedis } from "./peers.mjs";
import { sleep } from "../support/wait.mjs";

const ROUNDS = 3;

async function failover() {
  const server = await startServer({
    workers: 2,
    args: ["--cluster-replicas", "1", "--enable-debug-command", "yes"],
  });
  const [master, replica] = [await Raw.open(server.port), await Raw.open(server.port + 1)];
  const begun = performance.now();
  master.send("DEBUG PANIC\r\n");
  while ((await replica.call("SET", "k", "v")) !== "OK") await sleep(1);
  const took = performance.now() - begun;
  await server.stop("SIGKILL");
  return took;
}

export async function run() {
  if (!haveRedis()) {
    console.log("redis-server and redis-benchmark are not here: skipped");
    return {};
  }
  const redis = await startRedis();
  const one = await startServer({ workers: 1 });
  const two = await startServer({ workers: 2 });
  const time =
    ({ pid }) =>
    () =>
      processorTimeOf(pid);
  const servers = {
    "one worker": { port: one.port, processorTime: time(one) },
    "two workers": { port: two.port, processorTime: time(two) },
    "redis-server": redis,
  };
  const rows = [["microseconds a GET", ...Object.keys(servers), "ratios"]];
  const results = {};
  for (const pipeline of [1, 16, 64]) {
    const requests = pipeline === 1 ? 50_000 : 400_000;
    const times = Object.fromEntries(Object.keys(servers).map((name) => [name, []]));
    for (let round = 0; round < ROUNDS; round++) {
      for (const [name, { port, processorTime }] of Object.entries(servers)) {
        const before = processorTime();
        // redis-benchmark does not accept a single node as a cluster.
        redisBenchmarkCommand(port, {
          command: ["GET", "key:{tag}:__rand_int__"],
          pipeline,
          requests,
          keys: 100_000,
          cluster: name === "two workers",
        });
        times[name].push(((processorTime() - before) * 1000) / requests);
      }
    }
    const [a, b, theirs] = Object.values(times).map(median);
    results[`P=${pipeline}`] = { one: a, two: b, theirs };
    rows.push([
      `P=${pipeline}`,
      a.toFixed(2),
      b.toFixed(2),
      theirs.toFixed(2),
      `${ratio(a, theirs)}, ${ratio(b, theirs)}`,
    ]);
  }
  table(rows);
  redis.stop();
  await Promise.all([one.stop(), two.stop()]);
  results.failover = median([await failover(), await failover(), await failover()]);
  console.log(`from a death to the first accepted write: ${results.failover.toFixed(0)} ms`);
  return results;
}
