// Compiles the programs of earlier releases (tests/released) against the current declarations, and runs them with the
// current package in Node, Deno and workerd and on the command line.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe } from "node:test";
import { open } from "cachelet";
import { serve } from "cachelet/server";
import { freePort } from "../js/ports.mjs";
import { selfSigned } from "../js/released/certificate.mjs";
import { check } from "../js/released/check.mjs";
import { compile, PLATFORMS } from "../js/released/compile.mjs";
import { RELEASES } from "../js/released/releases.mjs";
import { bundle, callIn, cli, withWorker } from "../js/released/runtimes.mjs";
import { emptyDirectory, fixture, helper, load, readJson } from "../js/released/workspace.mjs";

const TOKEN = "of the environment";
const certificate = selfSigned();

/** Calls the function `name` of programs/NAME.ts. The package is not bundled: the runtime resolves it. */
async function runProgram(runtime, release, name, ...args) {
  const path = fixture(release, "programs", name);
  writeFileSync(`${path}.mjs`, await bundle(`${path}.ts`, { platform: "node", packages: "external" }));
  return callIn(runtime, `${path}.mjs`, name, ...args);
}

async function runWorker(release, replies) {
  // A master for Durable Objects that replicate.
  const master = await open();
  master.set("origin", "master");
  const server = await serve(master, { port: 0, httpPort: false });
  const bindings = { CACHELET_TOKEN: TOKEN, MASTER_URL: `redis://127.0.0.1:${server.resp[0].port}` };
  try {
    return await withWorker(fixture(release, "programs/worker.ts"), { bindings }, async (request) => {
      const ping = await request("/ping", undefined, { authorization: `Bearer ${TOKEN}` });
      return [
        ...(ping.result === "PONG" ? [] : [`restHandler: ${JSON.stringify(ping)}`]),
        ...(await request("/everywhere", replies)),
        ...(await request("/objects")),
      ];
    });
  } finally {
    await server.close();
    await master.close();
  }
}

for (const release of RELEASES) {
  const replies = readJson(fixture(release, "programs/replies.json"));
  for (const platform of Object.keys(PLATFORMS))
    check(`${release}: declarations for ${platform}`, () => compile(release, platform));
  for (const runtime of ["Node", "Deno"]) {
    check(`${release}: in ${runtime}`, async () => [
      ...(await runProgram(runtime, release, "everywhere", replies)),
      ...(await runProgram(runtime, release, "node", join(emptyDirectory(), "data"))),
    ]);
  }
  check(`${release}: in workerd`, () => runWorker(release, replies));
}

const checkCommandLine = (release) =>
  check(`${release}: command line`, async () => {
    const { commandLine } = await load(fixture(release, "programs/cli.mjs"));
    const problems = await commandLine(cli, emptyDirectory(), { freePort, certificate });
    // Windows has no SIGTERM: Node terminates the process, which then has no exit code.
    return process.platform === "win32" ? problems.filter((line) => line !== "SIGTERM: exit code null") : problems;
  });

// The first release's program blocks the event loop. The others run at once, because they mostly wait for timers.
checkCommandLine(RELEASES[0]);
describe("later command lines", { concurrency: true }, () => RELEASES.slice(1).forEach(checkCommandLine));

check("05911d7: TLS and Unix sockets", () =>
  runProgram("Node", "05911d7", "sockets", emptyDirectory(), certificate, selfSigned()),
);

for (const release of RELEASES.slice(1)) {
  check(`${release}: libraries and frameworks`, () => runProgram("Node", release, "libraries"));

  for (const [how, entries] of Object.entries(readJson(fixture(release, "exports.json")))) {
    check(`${release}: export names for ${how}`, async () => {
      const { exportedAmong } = await load(helper("export-names.mjs"));
      const problems = [];
      for (const [entry, names] of Object.entries(entries)) {
        const current = await exportedAmong(names, how, entry);
        problems.push(...names.filter((name) => !current.includes(name)).map((name) => `${entry} lacks ${name}`));
      }
      return problems;
    });
  }
}
