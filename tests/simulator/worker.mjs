// Runs plans in a thread of its own, which the supervisor can end if the engine hangs.
import { parentPort, workerData } from "node:worker_threads";
import { Failure } from "./failure.mjs";
import { runStep } from "./steps.mjs";
import { World } from "./world.mjs";
import { further } from "../js/oracle/further.mjs";

const { progress } = workerData;
const servers = Object.fromEntries(
  Object.entries(workerData.servers).map(([name, server]) => [
    name,
    { ...server, ...further(server.name, server.version) },
  ]),
);

/** Any other error, such as a trap, is grouped by its message without the numbers. */
function describe(error, step) {
  if (error instanceof Failure) return { kind: error.kind, message: error.message };
  const text = error.message
    .split("\n")[0]
    .replace(/"[^"]*"/g, '"…"')
    .replace(/(?<![:\d])\d+/g, "N")
    .slice(0, 160);
  const kind = error.name === "EngineLostError" ? `trap: ${text}` : `error in ${step?.kind ?? "setup"}: ${text}`;
  // The stack of a trap is that of its cause.
  const { stack } = error.cause instanceof WebAssembly.RuntimeError ? error.cause : error;
  return { kind, message: stack.split("\n").slice(0, 11).join("\n") };
}

/** @param {import("./plan.mjs").Plan} plan */
async function run({ settings, steps }) {
  const cleanups = [];
  const statistics = {};
  const failures = [];
  let index = -1;
  const report = (error) => {
    const failure = { ...describe(error, steps[index]), index };
    if (!failures.some(({ kind }) => kind === failure.kind)) failures.push(failure);
  };
  try {
    const world = await World.open({ after: (cleanup) => cleanups.push(cleanup) }, settings, {
      servers,
      statistics,
      report,
    });
    for (index = 0; index < steps.length; index++) {
      Atomics.store(progress, 0, index);
      await runStep(world, steps[index]);
    }
  } catch (error) {
    report(error);
  }
  for (const cleanup of cleanups) await cleanup();
  return { statistics, failures };
}

parentPort.on("message", async (plan) => parentPort.postMessage(await run(plan)));
