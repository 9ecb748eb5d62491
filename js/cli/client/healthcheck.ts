// `cachelet healthcheck`: reports through its exit code whether a server is healthy, for containers and supervisors.
import { CONNECTION_OPTIONS, parseCommandLine } from "./command-line.js";
import { connecting, standard, usage } from "./connection.js";
import { ReplyError } from "../../errors/index.js";
import { overSocket, Wire } from "./wire.js";

const HELP = `cachelet healthcheck [-h host] [-p port] [-s socket] [-u redis://...] [--tls ...]

Exits with status 0 if the server responds, and 1 if it is unreachable, loading data or refusing writes.
No password is required. In a Dockerfile: HEALTHCHECK CMD cachelet healthcheck
`;

/** Sends one PING. Resolves with the exit code. */
export async function healthcheckCommand(args: readonly string[]): Promise<number> {
  const options = standard();
  try {
    const line = parseCommandLine("healthcheck", args, CONNECTION_OPTIONS);
    if (line === "help") {
      process.stdout.write(HELP);
      return 0;
    }
    const [extra] = line.positionals;
    if (extra) usage(`unexpected argument ${extra.position}. See cachelet healthcheck --help`);
    for (const { rawName, value } of line.options) connecting(rawName, () => value, options);
    const wire = await Wire.connect(overSocket(options));
    const [reply] = await wire.request([["PING"]]);
    wire.close();
    // A server that asks for a password is healthy.
    const serves = !(reply instanceof ReplyError) || reply.code === "NOAUTH";
    process.stdout.write(serves ? "healthy\n" : `(error) ${reply.message}\n`);
    return serves ? 0 : 1;
  } catch (error) {
    process.stderr.write(`cachelet: ${(error as Error).message}\n`);
    return 1;
  }
}
