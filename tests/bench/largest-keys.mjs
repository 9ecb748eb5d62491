// What the dashboard's scan for the largest keys costs in workerd. CACHELET_BENCH_KEYS sets the number of keys, and
// CACHELET_BENCH_ROWS selects targets.
//
//   node tests/bench/largest-keys.mjs
import { join } from "node:path";
import { Inspector } from "../../www/server/inspector.js";
import { LargestScan } from "../../www/server/largest-scan.js";
import { Link } from "../../www/server/link.js";
import { TOKEN } from "./largest-keys/data.mjs";
import { option, withWorkerd } from "./maxstorage/workerd.mjs";

const KEYS = Number(option("KEYS", 200_000));
const KEYS_PER_FILL = 5_000;
/** Longer than an object postpones checkpoints and access history, which would count towards the wrong phase. */
const SETTLE_MS = 12_000;
const TARGETS = [
  { kind: "InMemory", name: "object" },
  { kind: "InMemory", name: "cluster", isCluster: true },
  { kind: "Stored", name: "maxstorage" },
];

/** Returns the number of messages that a complete scan sends, and the time of its slowest step. */
async function scan(url, target) {
  const link = await Link.open(`${url}?target=${encodeURIComponent(JSON.stringify(target))}`, "cachelet.token");
  await link.call(["AUTH", "default", TOKEN]);
  const inspector = await Inspector.open(link, target.isCluster);
  const send = link.socket.send.bind(link.socket);
  let messages = 0;
  link.socket.send = (bytes) => {
    messages++;
    send(bytes);
  };
  const stepEnds = [performance.now()];
  const largest = new LargestScan(0);
  await largest.run(
    async () => inspector,
    () => stepEnds.push(performance.now()),
  );
  link.close();
  if (largest.scanned < KEYS) throw new Error(`the scan ended after ${largest.scanned} keys: ${largest.error}`);
  const slowestStepMs = Math.max(...stepEnds.slice(1).map((end, at) => end - stepEnds[at]));
  return { messages, slowestStepMs: Math.round(slowestStepMs) };
}

const options = {
  directory: join(import.meta.dirname, "largest-keys"),
  classes: ["InMemory", "Stored"],
  production: { except: { all: "its checks would add to the measurements" } },
};

for (const target of TARGETS.filter(({ name }) => new RegExp(option("ROWS", "")).test(name))) {
  await withWorkerd(options, async ({ call, url, mainThreadMs }) => {
    await call("meter", null, { isOn: true });
    for (let first = 0; first < KEYS; first += KEYS_PER_FILL)
      await call("fill", target, { first, end: first + KEYS_PER_FILL, keys: KEYS });
    await call("idle", null, { ms: SETTLE_MS });
    await call("counts");
    const startMs = mainThreadMs();
    const sent = await scan(url, target);
    const cpuMs = Math.round(mainThreadMs() - startMs);
    await call("idle", null, { ms: SETTLE_MS });
    const { calls, rowsRead, rowsWritten } = await call("counts");
    console.log(target.name, { keys: KEYS, ...sent, callsToShards: calls, rowsRead, rowsWritten, cpuMs });
  });
}
