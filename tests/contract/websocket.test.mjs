// The contract suite for cachelet/remote over WebSocket.
import { startDeployment } from "../support/deployment.mjs";
import { deployed, server } from "./clients/websocket.mjs";
import { testMatrix } from "./matrix.mjs";
import { plan, runBatch } from "./scenario.mjs";

const run = (fixture) => testMatrix(plan(fixture), (batch) => runBatch(fixture, batch));

await run(server);
for (const kind of ["object", "cluster"]) {
  const deployment = await startDeployment();
  await run(deployed(deployment, kind)).finally(deployment.stop);
}
