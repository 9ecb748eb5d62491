// The command line of `cachelet import` and `cachelet export`.
import { existsSync } from "node:fs";
import { dirname } from "node:path";
import { parseRedisUrl } from "../../resp/url.js";
import { CONNECTION_OPTIONS, parseCommandLine } from "../client/command-line.js";
import { connecting, isWebUrl, numeric, standard, usage, useWebSocket } from "../client/connection.js";
import type { ConnectionOptions } from "./connection.js";
import type { LayoutChoice } from "./directory.js";
import { looksLikeUrl } from "./secrets.js";
import { isUrl, parseSource, type SourceAddress } from "./source/address.js";

export const HELP = `cachelet import FILE [options]          Import a Redis data file into an empty server or cluster
cachelet import SOURCE_URL [options]    Copy a live database into an empty server or cluster
cachelet export FILE [options]          Export all data of a server or cluster, overwriting FILE
cachelet export SOURCE_URL FILE         Export a live database, such as a hosted one, overwriting FILE

  -h, --host host       Host of the Cachelet or Redis server, or of any cluster node (default: 127.0.0.1)
  -p, --port port       Server port (default: 6380)
  -u redis://...        Server URL, with optional user and password, and no database number
  -u wss://...          URL of a Durable Object or a cluster of them. Set CACHELET_TOKEN to its token
  -a, --pass password   Password. The REDISCLI_AUTH environment variable is safer
  --user name           ACL user name, used with -a
  --storage directory   Use a data directory (see cachelet serve --storage) instead of a server. It must not be in use
  --layout kind         single or workers: which data to use, if the directory holds both
  --wait seconds        How long to wait for a slot migration, or for a throttled or silent source (default: 60)
  --progress            Report progress even if standard error is not a terminal

Import: FILE is an RDB file, an append-only file (AOF), an AOF manifest, a Redis data directory, or - for standard input.
  --match pattern       Import only the keys that match a glob pattern, as in KEYS. The server need not be empty,
                        and its keys stay unless --replace is given. Put a backslash before a literal * ? [ ] or \\
  --replace             Allow a non-empty server, and overwrite keys with the same name
  --skip-unsupported    Skip and count unsupported keys, AOF commands and module data, instead of failing

Export: FILE can be - for standard output.
  --aof                 Write an AOF with one RESTORE command per key, instead of an RDB file

SOURCE_URL is redis://[user:password@]host[:port][/database], the same with rediss://, or the https:// URL of an
Upstash REST API. Set CACHELET_SOURCE_TOKEN to its password or token. The connection options above never apply to it.
The source is only read, and the copy is not a snapshot.

Anything that was not copied is named, and the exit status is 1, unless you chose to skip it.
`;

/** The options that name the server or the data directory. */
const LOCATION_OPTIONS = { ...CONNECTION_OPTIONS, storage: { type: "string" } } as const;

const COMMON_OPTIONS = {
  ...LOCATION_OPTIONS,
  layout: { type: "string" },
  wait: { type: "string" },
  progress: { type: "boolean" },
} as const;

const OPTIONS = {
  import: {
    ...COMMON_OPTIONS,
    match: { type: "string" },
    replace: { type: "boolean" },
    "skip-unsupported": { type: "boolean" },
  },
  export: { ...COMMON_OPTIONS, aof: { type: "boolean" } },
} as const;

const DEFAULT_WAIT_MS = 60_000;
const MAX_WAIT_SECONDS = 86_400;

/** It stands in for the URL, because a password can be anywhere in one that is malformed. */
const URL_ADVICE = "Expected a URL such as redis://user:password@host:port/database, without quotes or spaces";

export interface Options extends ConnectionOptions {
  /** Empty for an import from `source`. */
  path: string;
  source?: SourceAddress;
  storage: string;
  layout?: LayoutChoice;
  waitMs: number;
  progress: boolean;
  replace: boolean;
  match?: string;
  skipUnsupported: boolean;
  aof: boolean;
}

export function parseArguments(command: "import" | "export", args: readonly string[]): Options | "help" {
  const line = parseCommandLine(command, args, OPTIONS[command]);
  if (line === "help") return line;
  const flags = { progress: false, replace: false, skipUnsupported: false, aof: false };
  const options: Options = { ...standard(), ...flags, path: "", storage: "", waitMs: DEFAULT_WAIT_MS };
  for (const { rawName, value } of line.options) applyOption(rawName, value, options);
  for (const { value } of line.positionals) {
    if (isUrl(value)) {
      if (options.source) usage("expected one source URL, got two. Name the target of an import with -u");
      options.source = parseSource(value);
    } else if (looksLikeUrl(value) && !existsSync(command === "import" ? value : dirname(value)))
      usage(`an argument is neither a valid source URL nor an existing path. ${URL_ADVICE}`);
    else if (options.path === "") options.path = value;
    else usage(`expected one file, got ${options.path} and ${value}`);
  }
  const importsLive = command === "import" && options.source !== undefined;
  if (importsLive && options.path) usage("expected a file or a source URL, got both. Name the target with -u");
  if (!importsLive && options.path === "") usage("missing FILE argument. See --help");
  const locator = line.options.findLast(({ name }) => name in LOCATION_OPTIONS);
  if (command === "export" && options.source && locator)
    usage(`${locator.rawName} does not apply to a source URL. To use it, name the server with -u instead`);
  const address = line.options.find(({ name }) => ["host", "port", "u", "s"].includes(name));
  if (options.storage && address)
    usage(`${address.rawName} names a server, and --storage a stopped one's directory. Pass only one of them`);
  if (options.layout && !options.storage) usage("--layout requires --storage");
  return options;
}

function applyOption(option: string, value: string, options: Options): void {
  if (option === "--replace") options.replace = true;
  else if (option === "--match")
    options.match = options.match === undefined ? value : usage("--match can be given only once");
  else if (option === "--skip-unsupported") options.skipUnsupported = true;
  else if (option === "--aof") options.aof = true;
  else if (option === "--progress") options.progress = true;
  else if (option === "--storage") options.storage = value || usage("--storage requires a directory");
  else if (option === "--layout") options.layout = layoutNamed(value);
  else if (option === "--wait") options.waitMs = 1000 * numeric(option, value, MAX_WAIT_SECONDS);
  else if (option === "-u" && isWebUrl(value)) useWebSocket(value, options);
  else if (option === "-u" && isMalformedUrl(value)) usage(`-u: invalid URL. ${URL_ADVICE}`);
  else connecting(option, () => value, options);
}

/** A well-formed URL with another scheme gets its own message. */
const isMalformedUrl = (text: string): boolean =>
  looksLikeUrl(text) && !parseRedisUrl(text) && !/^(?!rediss?:)\w+:\/\//i.test(text);

const layoutNamed = (name: string): LayoutChoice =>
  name === "single" || name === "workers" ? name : usage("--layout must be single or workers");
