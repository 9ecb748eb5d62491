// `cachelet cli`: a small redis-cli for those who have none.
import { createInterface } from "node:readline";
import { Readable } from "node:stream";
import { type ClientOptions, connecting, isWebUrl, named, numeric, open, perform, show, standard, usage, useWebSocket } from "./connection.js";
import { toUtf8, utf8 } from "../input.js";
import { meant } from "../nearest.js";
import { pipe } from "./pipe.js";
import { prompt } from "./prompt.js";
import { splitLine } from "../../resp/split.js";

const HELP = `cachelet cli [options] [command]...

  -h host, -p port      Server address (default: 127.0.0.1, 6380)
  -u redis://...        Server URL, with optional user, password and database. Use rediss:// for TLS
  -u wss://...          URL of a Durable Object or a cluster of them, or https://. Set CACHELET_TOKEN to its token
  -s path               Connect to a Unix socket
  --tls                 Use TLS. --cacert, --cert and --key take file paths. --insecure skips verification
  -a password           Password. The REDISCLI_AUTH environment variable is safer
  --user name           ACL user name, used with -a
  -n database           Database number
  -3, -2                Use RESP3 or RESP2
  --raw, --no-raw       Print raw or formatted replies (default: formatted on a terminal, otherwise raw)
  -x                    Read the last argument from standard input
  -r count, -i seconds  Repeat the command, with an interval between runs
  -e                    Exit with status 1 if a reply is an error
  --pipe                Send standard input (RESP or one command per line) in bulk and count the replies

With no command, starts an interactive prompt on a terminal, or reads one command per line from standard input.
`;

/** Runs the client; resolves with its exit code. */
export async function clientCommand(args: readonly string[]): Promise<number> {
  try {
    const options = read(args);
    if (options === "help") {
      process.stdout.write(HELP);
      return 0;
    }
    if (options.pipe) return await pipe(options);
    if (options.command.length > 0) return await once(options);
    return process.stdin.isTTY ? await prompt(options) : await lines(options);
  } catch (error) {
    process.stderr.write(`cachelet: ${(error as Error).message}\n`);
    return 1;
  }
}

function read(args: readonly string[]): ClientOptions | "help" {
  const options = standard();
  for (let at = 0; at < args.length; at++) {
    const option = args[at]!;
    const value = () => args[++at] ?? usage(`${option} requires a value`);
    const number = (most: number) => numeric(option, value(), most);
    switch (option) {
      case "-n": options.db = number(65535); break;
      case "-2": options.protocol = 2; break;
      case "-3": options.protocol = 3; break;
      case "--raw": options.raw = true; break;
      case "--no-raw": options.raw = false; break;
      case "-x": options.fromInput = true; break;
      case "-r": options.times = number(Number.MAX_SAFE_INTEGER); break;
      case "-i": options.pause = number(86400); break;
      case "-e": options.strict = true; break;
      case "--pipe": options.pipe = true; break;
      case "--help": return "help";
      default:
        if (option === "-u" && isWebUrl(args[at + 1])) {
          useWebSocket(value(), options);
          break;
        }
        if (connecting(option, value, options)) break;
        if (option.startsWith("-") && option.length > 1) usage(`unknown option ${option}${meant(option, HELP.match(/--?[a-z0-9-]+/g)!)}\nSee cachelet cli --help`);
        options.command = args.slice(at);
        return options;
    }
  }
  return options;
}

async function once(options: ClientOptions): Promise<number> {
  const wire = await open(options);
  const args: (string | Uint8Array)[] = [...options.command];
  // A value must keep its bytes, but Lua source cannot be UTF-16 or start with a byte order mark.
  const isSource = /^(?:script load|function load(?: replace)?)$/i.test(options.command.join(" "));
  if (options.fromInput) args.push(isSource ? toUtf8(await input()) : await input());
  const interrupted = new Promise((done) => process.once("SIGINT", done));
  let good = true;
  for (let turn = 0; turn < options.times; turn++) {
    if (turn > 0 && options.pause > 0) await new Promise((wake) => setTimeout(wake, options.pause * 1000));
    good = (await perform(wire, args, show, options.raw, interrupted)) && good;
  }
  wire.close();
  return good || !options.strict ? 0 : 1;
}

async function input(): Promise<Uint8Array> {
  const parts: Buffer[] = [];
  for await (const part of process.stdin as AsyncIterable<Buffer>) parts.push(part);
  return Buffer.concat(parts);
}

/** A command on each line of standard input. */
async function lines(options: ClientOptions): Promise<number> {
  const wire = await open(options);
  const interrupted = new Promise((done) => process.once("SIGINT", done));
  let good = true;
  // Latin-1 preserves the bytes of arguments in any encoding.
  const text = Readable.from(utf8(process.stdin), { objectMode: false, encoding: "latin1" });
  for await (const line of createInterface({ input: text, crlfDelay: Infinity })) {
    const args = splitLine(line, (part) => Buffer.from(part, "latin1"));
    if (args === undefined) {
      show("Invalid argument(s)");
      good = false;
    } else if (args.length > 0) {
      good = (await perform(wire, named(args), show, options.raw, interrupted)) && good;
    }
  }
  wire.close();
  return good || !options.strict ? 0 : 1;
}
