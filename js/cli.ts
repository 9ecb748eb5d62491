#!/usr/bin/env node
// The package's program: `cachelet serve`, `cachelet cli`, `cachelet import` and others. Each part is loaded when it is asked for.
import { readFileSync } from "node:fs";
import { setTitle } from "./cli/title.js";

const HELP = `Cachelet: a Redis-compatible cache.

  cachelet serve [redis.conf] [--name value]...   Start a server (RESP, REST, WebSocket and web console)
  cachelet cli [options] [command]...             Send commands to a server
  cachelet proxy wss://... [options]              Open a local Redis port for a Durable Object
  cachelet import FILE [options]                  Import an RDB or append-only file (AOF)
  cachelet import SOURCE_URL [options]            Copy a live Redis or Upstash database
  cachelet export FILE [options]                  Export a server's data to an RDB or append-only file
  cachelet export SOURCE_URL FILE                 Export a live Redis or Upstash database
  cachelet feed redis://... wss://...             Replicate a Redis server to a Durable Object
  cachelet healthcheck [options]                  Exit with status 0 if a server is healthy
  cachelet --version                              Print the version

Run cachelet COMMAND --help for a command's options.
`;

const COMMANDS = ["serve", "cli", "proxy", "import", "export", "feed", "healthcheck", "help"];

/** The package's version. */
export function version(): string {
  return (JSON.parse(readFileSync(new URL("../package.json", import.meta.url), "utf8")) as { version: string }).version;
}

/** Runs the program; resolves with its exit code, or with undefined while it goes on by itself. */
async function main([command, ...args]: string[]): Promise<number | undefined> {
  // First of all, because the arguments can contain credentials.
  if (args.length > 0) setTitle(`cachelet ${command}`);
  switch (command) {
    case "serve":
      return (await import("./cli/serve/serve.js")).serveCommand(args, version());
    case "cli":
      return (await import("./cli/client/client.js")).clientCommand(args);
    case "proxy":
      return (await import("./cli/proxy/proxy.js")).proxyCommand(args);
    case "import":
      return (await import("./cli/transfer/transfer.js")).importCommand(args);
    case "export":
      return (await import("./cli/transfer/transfer.js")).exportCommand(args);
    case "feed":
      return (await import("./cli/transfer/feed.js")).feedCommand(args);
    case "healthcheck":
      return (await import("./cli/client/healthcheck.js")).healthcheckCommand(args);
    case "--version":
    case "-v":
      process.stdout.write(`cachelet ${version()}\n`);
      return 0;
    case undefined:
    case "help":
    case "--help":
    case "-h":
      process.stdout.write(HELP);
      return command === undefined ? 1 : 0;
    default:
      process.stderr.write(`cachelet: unknown command '${command}'${(await import("./cli/nearest.js")).meant(command, COMMANDS)}\n\n${HELP}`);
      return 1;
  }
}

const code = await main(process.argv.slice(2));
if (code !== undefined) process.exitCode = code;
