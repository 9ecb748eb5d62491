// The working directories of `cachelet serve`, with the data in its default location.
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { withProcesses } from "../../../js/released/processes.mjs";
import { comparison } from "../../05911d7/scenarios/shared.mjs";
import { fillShards, verifyShards } from "../../371eb1d/scenarios/data.mjs";

/** The flags with which each directory was written. */
const FLAGS = { snapshot: [], log: ["--appendonly", "yes"] };

const withServer = (directory, command, port, flags, use) =>
  withProcesses(command, directory, async ({ start, connect }) => {
    start(["serve", "--port", port, "--http-port", "none", ...flags]);
    await use(await connect(port));
  });

export async function create(root, command, port) {
  for (const [name, flags] of Object.entries(FLAGS)) {
    mkdirSync(join(root, name), { recursive: true });
    await withServer(join(root, name), command, port, flags, async (client) => {
      await fillShards(client, () => client.save());
      if (name === "snapshot") await client.save();
    });
  }
}

/** The second start reads what the first one left when it stopped. */
export async function verify(root, command, port) {
  const { problems, same } = comparison();
  for (const [name, asWritten] of Object.entries(FLAGS)) {
    for (const flags of [[], asWritten]) {
      await withServer(join(root, name), command, port, flags, (client) =>
        verifyShards(client, (what, ...values) => same(`${name} [${flags}]: ${what}`, ...values)),
      );
    }
  }
  return problems;
}
