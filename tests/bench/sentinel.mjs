// The time from killing a master until three sentinels announce a new one, beside three Redis sentinels.
import { startRedis } from "../clients/_redis.mjs";
import { startGroup } from "../sentinel/groups.mjs";
import { Raw } from "../clients/_server.mjs";
import { median, table } from "./measure.mjs";

const ROUNDS = 5;
const DOWN_AFTER = 1000;

async function failOver(kind) {
  const master = await startRedis();
  const replica = await startRedis(undefined, "--replicaof", "127.0.0.1", master.port);
  const group = await startGroup([kind, kind, kind], master, { replicas: 1, downAfter: DOWN_AFTER });
  const listeners = await Promise.all(group.map(({ port }) => Raw.open(port)));
  for (const listener of listeners) await listener.call("SUBSCRIBE", "+switch-master");
  const told = Promise.any(listeners.map((listener) => listener.read()));
  const begun = performance.now();
  await master.stop("SIGKILL");
  await told;
  const took = performance.now() - begun;
  for (const listener of listeners) listener.close();
  await Promise.all([...group, replica].map((one) => one.stop("SIGKILL")));
  return took;
}

export async function run() {
  const times = { cachelet: [], redis: [] };
  for (let round = 0; round < ROUNDS; round++)
    for (const kind of Object.keys(times)) times[kind].push(await failOver(kind));
  table([
    [`from the kill to +switch-master, down-after-milliseconds ${DOWN_AFTER}`, "ms"],
    ...Object.entries(times).map(([kind, all]) => [`three sentinels of ${kind}`, median(all).toFixed(0)]),
  ]);
  return times;
}
