// The CLI's connection options, and the functions that connect to a server, run a command and print its reply.
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { ReplyError } from "../../errors/index.js";
import { encodingProblem, textOf } from "../input.js";
import { UsageError } from "../options.js";
import type { Node } from "../../resp/nodes.js";
import { answersText, print, printRaw } from "../../resp/print.js";
import { invalidUrl, parseRedisUrl, parseWebSocketUrl } from "../../resp/url.js";
import { RESP_PROTOCOL, TOKEN_PROTOCOL } from "../../resp/websocket-protocol.js";
import { overWebSocket, TOKEN_HINT } from "./websocket.js";
import { overSocket, type Place, Wire } from "./wire.js";

/** The parsed options of `cachelet cli`. */
export interface ClientOptions extends Place {
  user: string;
  password: string;
  /** Makes a refused login an error. By default it is only reported, as in redis-cli. */
  requiresLogin?: boolean;
  db: number;
  protocol: 0 | 2 | 3;
  raw: boolean;
  fromInput: boolean;
  times: number;
  pause: number;
  strict: boolean;
  pipe: boolean;
  command: string[];
}

/** The default options. */
export function standard(): ClientOptions {
  return {
    host: "127.0.0.1",
    port: 6380,
    user: "",
    password: process.env["REDISCLI_AUTH"] ?? "",
    db: 0,
    protocol: 0,
    raw: !process.stdout.isTTY,
    fromInput: false,
    times: 1,
    pause: 0,
    strict: false,
    pipe: false,
    command: [],
  };
}

/** Parses an option's value as a number from 0 to `most`. */
export function numeric(option: string, text: string, most: number): number {
  return /^\d+(\.\d+)?$/.test(text) && Number(text) <= most
    ? Number(text)
    : usage(`${option} must be a number from 0 to ${most}`);
}

/** Applies an option for the server's address, TLS or the login. Returns false for any other option. */
export function connecting(option: string, value: () => string, options: ClientOptions): boolean {
  switch (option) {
    case "-h":
    case "--host":
      options.host = value();
      return true;
    case "-p":
    case "--port":
      options.port = numeric(option, value(), 65535);
      return true;
    case "-a":
    case "--pass":
      options.password = value();
      return true;
    case "--user":
      options.user = value();
      return true;
    case "-u":
      address(value(), options);
      return true;
    case "-s":
      options.socket = value();
      return true;
    case "--tls":
      options.tls ??= {};
      return true;
    case "--cacert":
      options.tls = { ...options.tls, ca: pem(option, value()) };
      return true;
    case "--cert":
      options.tls = { ...options.tls, cert: pem(option, value()) };
      return true;
    case "--key":
      options.tls = { ...options.tls, key: pem(option, value()) };
      return true;
    case "--sni":
      options.tls = { ...options.tls, servername: value() };
      return true;
    case "--insecure":
      options.tls = { ...options.tls, rejectUnauthorized: false };
      return true;
    default:
      return false;
  }
}

/** Throws a usage error. */
export function usage(text: string): never {
  throw new UsageError(text);
}

function pem(option: string, path: string): Buffer {
  try {
    return Buffer.from(textOf(readFileSync(path)));
  } catch (error) {
    return usage(`${option}: ${(error as Error).message}`);
  }
}

function address(text: string, options: ClientOptions): void {
  const url = parseRedisUrl(text);
  if (!url)
    usage(/^(?!rediss?:)\w+:\/\//i.test(text) ? "only redis:// and rediss:// URLs are supported" : invalidUrl(text));
  if (url.tls) options.tls ??= {};
  options.host = url.host || options.host;
  options.port = url.port ?? options.port;
  options.user = url.user;
  if (url.password) options.password = url.password;
  if (url.database !== undefined) options.db = url.database;
}

export const isWebUrl = (text = ""): boolean => /^(?:ws|http)s?:/i.test(text);

/** Applies a `ws(s)://` or `http(s)://` URL. */
export function useWebSocket(text: string, options: ClientOptions): void {
  const url = parseWebSocketUrl(text.replace(/^http/i, "ws")) ?? usage("-u: invalid URL");
  options.webSocket = new URL(url.href);
  if (url.user) options.user = url.user;
  if (url.password) options.password = url.password;
}

/** The subprotocols of a WebSocket's handshake, and the command that presents CACHELET_TOKEN if it is set. */
export function tokenLogin(): { protocols: string[]; commands: string[][] } {
  const token = process.env["CACHELET_TOKEN"];
  return {
    protocols: [token ? TOKEN_PROTOCOL : RESP_PROTOCOL],
    commands: token ? [["AUTH", "default", token]] : [],
  };
}

async function connect(place: Place): Promise<Wire> {
  const { webSocket, tls } = place;
  if (!webSocket) return Wire.connect(overSocket(place));
  const { protocols, commands } = tokenLogin();
  const wire = await Wire.connect(overWebSocket(webSocket, { protocols, tls }));
  const [reply] = commands.length > 0 ? await wire.request(commands) : [];
  if (!(reply instanceof ReplyError)) return wire;
  wire.close();
  throw new Error(`${webSocket.host} refused the token (${reply.message}). ${TOKEN_HINT}`);
}

/** The AUTH, HELLO and SELECT commands that the options require. */
export function loginCommands(options: ClientOptions): string[][] {
  const login: string[][] = [];
  // Without AUTH, a user that has no password would silently be replaced by the default user.
  const needsUser = options.requiresLogin && options.user !== "" && options.user !== "default";
  if (options.password || needsUser)
    login.push(options.user ? ["AUTH", options.user, options.password] : ["AUTH", options.password]);
  if (options.protocol) login.push(["HELLO", String(options.protocol)]);
  if (options.db) login.push(["SELECT", String(options.db)]);
  return login;
}

/** Connects and logs in. */
export async function open(options: ClientOptions): Promise<Wire> {
  const wire = await connect(options);
  for (const command of loginCommands(options)) {
    const [reply] = await wire.request([command]);
    if (!(reply instanceof ReplyError)) continue;
    // A server without AUTH quotes the password.
    const message = reply.message.replace(/, with args beginning with:.*/s, "");
    if (options.requiresLogin) {
      wire.close();
      throw new Error(`${command[0]} failed: ${message}`);
    }
    process.stderr.write(`${command[0]} failed: (error) ${message}\n`);
  }
  return wire;
}

/** Commands after which a connection only receives messages. */
export const LISTENING = /^[ps]?subscribe$|^monitor$/i;

/** Prints a line. */
export type Show = (line: string | Uint8Array) => void;

/**
 * Runs one command and prints its reply. Returns false if the reply is an error. After SUBSCRIBE or MONITOR, it prints
 * messages until `ended` resolves, and throws if the connection closes first.
 */
export async function perform(
  wire: Wire,
  args: readonly (string | Uint8Array)[],
  show: Show,
  raw: boolean,
  ended: Promise<unknown>,
): Promise<boolean> {
  const out = raw || answersText(args) ? printRaw : print;
  if (LISTENING.test(String(args[0])) && typeof args[0] === "string") {
    wire.listen((message) => show(out(message)));
    // The loss of the connection is reported below.
    wire.request([args]).catch(() => {});
    if (!raw) show("Reading messages... (press Ctrl-C to quit)");
    const isLost = await Promise.race([ended.then(() => false), wire.ended.then(() => true)]);
    if (isLost) throw new Error("the server closed the connection");
    return true;
  }
  let reply: Node | undefined;
  wire.listen((node) => (node.type === "push" || reply ? show(out(node)) : (reply = node)));
  await wire.request([args]);
  // In RESP3, UNSUBSCRIBE is answered only by pushes.
  if (reply) show(out(reply));
  if (reply?.type === "error") explainEncoding(args);
  // Otherwise repeated commands would pile their output up behind a slow reader.
  if (process.stdout.writableNeedDrain) await Promise.race([once(process.stdout, "drain"), ended]);
  return reply?.type !== "error";
}

export const ENCODING_ADVICE = "Values are sent unchanged, and JSON must be UTF-8 without a byte order mark";

/** A server reports only a syntax error for such a value, at a character that editors do not show. */
function explainEncoding(args: readonly (string | Uint8Array)[]): void {
  for (const [at, arg] of args.entries()) {
    const problem = encodingProblem(typeof arg === "string" ? Buffer.from(arg) : arg);
    if (!problem) continue;
    const name = at === args.length - 1 ? "the last argument" : `argument ${at}`;
    process.stderr.write(`cachelet: ${name} ${problem}. ${ENCODING_ADVICE}\n`);
    return;
  }
}

/** Prints a line to standard output. */
export const show: Show = (line) => {
  process.stdout.write(line);
  process.stdout.write("\n");
};

const decoder = new TextDecoder();

/** Decodes the first argument, the command's name, as a string. */
export function named(args: readonly Uint8Array[]): (string | Uint8Array)[] {
  return [decoder.decode(args[0]), ...args.slice(1)];
}
