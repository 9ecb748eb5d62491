// The contract suite for cachelet/remote over WebSocket.
import { startDeployment } from "../support/deployment.mjs";
import { deployed, server } from "./clients/websocket.mjs";
import { testMatrix } from "./matrix.mjs";
import { plan, runBatch } from "./scenario.mjs";

const run = (fixture, options) => testMatrix(plan(fixture), (batch) => runBatch(fixture, batch), options);

/** A deployment's scenarios share one thread of workerd. On a busy machine, more of them would exceed the client's timeouts. */
const MAX_CONCURRENT_SCENARIOS = 14;

await run(server);
for (const kind of ["object", "cluster"]) {
  const deployment = await startDeployment();
  await run(deployed(deployment, kind), { concurrency: MAX_CONCURRENT_SCENARIOS }).finally(deployment.stop);
}
