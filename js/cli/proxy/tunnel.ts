// One client of the proxy. Checks its password, handles the commands that concern that login, and forwards all others.
import type { Socket } from "node:net";
import { PassThrough } from "node:stream";
import type { Args } from "../../client/core/endpoint.js";
import { word } from "../../client/names.js";
import { textOf } from "../../client/subscription.js";
import { ReplyError } from "../../errors/index.js";
import { isSecret } from "../../http/guard.js";
import { AUTH_TIMEOUT_MS, MAX_AUTH_BYTES } from "../../http/subprotocol.js";
import { RequestReader } from "../../resp/requests.js";
import { splitLine } from "../../resp/split.js";
import type { ShortCursors } from "./cursors.js";
import { errorLine, type Target, Upstream } from "./upstream.js";

/** What the connections of a proxy share. */
export interface Proxy extends Target {
  readonly password: string;
  readonly cursors: ShortCursors;
}

/** Redis' default limit on a client's query buffer. */
const MAX_REQUEST_BYTES = 1 << 30;

const NOAUTH = "-NOAUTH Authentication required. Use the password in the URL that cachelet proxy printed\r\n";
const WRONGPASS = "-WRONGPASS invalid username-password pair. Use the URL that cachelet proxy printed\r\n";

interface Login {
  readonly user: string;
  readonly password: string;
  /** For HELLO, the command without its credentials. */
  readonly rest?: Args;
}

/** The credentials of an AUTH or HELLO command. */
function loginOf(name: string, args: Args): Login | undefined {
  if (name === "auth" && (args.length === 2 || args.length === 3))
    return { user: args.length === 3 ? textOf(args[1]) : "default", password: textOf(args.at(-1)) };
  if (name !== "hello") return undefined;
  let at = 2;
  while (word(args[at]) === "setname") at += 2;
  if (word(args[at]) !== "auth" || at + 2 >= args.length) return undefined;
  const rest = [...args.slice(0, at), ...args.slice(at + 3)];
  return { user: textOf(args[at + 1]), password: textOf(args[at + 2]), rest };
}

function inlineArguments(line: Uint8Array): Uint8Array[] {
  // Latin-1 preserves the bytes of arguments in any encoding.
  const args = splitLine(Buffer.from(line).toString("latin1"), (part) => Buffer.from(part, "latin1"));
  if (!args) throw new ReplyError("ERR Protocol error: unbalanced quotes in request");
  return args;
}

export class Tunnel {
  readonly #client: Socket;
  readonly #proxy: Proxy;
  readonly #onLogin: () => void;
  /** Exists while the client is authenticated. */
  #upstream: Upstream | undefined;
  #loginTimer: ReturnType<typeof setTimeout> | undefined;

  constructor(client: Socket, proxy: Proxy, onLogin: () => void) {
    this.#client = client;
    this.#proxy = proxy;
    this.#onLogin = onLogin;
  }

  /** Serves the client until either side disconnects. Never rejects. */
  async run(): Promise<void> {
    const client = this.#client;
    // Through the pipe, the end of the input is noticed even while a request waits.
    const input = client.pipe(new PassThrough());
    // The close event follows.
    client.on("error", () => {});
    client.on("close", () => {
      clearTimeout(this.#loginTimer);
      input.end();
    });
    this.#loginTimer = setTimeout(() => client.destroy(), AUTH_TIMEOUT_MS);
    let lastReply = "";
    try {
      lastReply = await this.#serve(input);
    } catch (error) {
      lastReply = errorLine(error instanceof ReplyError ? error.message : "ERR Protocol error: invalid request");
    }
    // Closing with unread input would reset the connection, and discard the replies that are on their way.
    client.unpipe(input).resume();
    await this.#upstream?.finish();
    if (client.writable) client.end(lastReply);
  }

  /** Resolves with the reply that ends the connection, if any. */
  async #serve(input: AsyncIterable<Buffer>): Promise<string> {
    const reader = new RequestReader(MAX_REQUEST_BYTES, inlineArguments);
    let anonymousBytes = 0;
    for await (const bytes of input) {
      for (const args of reader.take(bytes)) {
        if (!this.#client.writable) return "";
        const name = word(args[0]);
        if (name === "quit") return "+OK\r\n";
        const waiting = this.#handle(name, args);
        if (waiting) await waiting;
      }
      this.#upstream?.flush();
      anonymousBytes = this.#upstream ? 0 : anonymousBytes + bytes.length;
      if (anonymousBytes > MAX_AUTH_BYTES) return NOAUTH;
    }
    return "";
  }

  /** Returns a promise if the next request must wait. */
  #handle(name: string, args: Args): Promise<void> | undefined {
    const { password, cursors } = this.#proxy;
    if (name === "reset") return this.#reset();
    const login = loginOf(name, args);
    if (login && isSecret(login.password, password)) return this.#logIn(login);
    const upstream = this.#upstream;
    if (!upstream) return this.#reply(login ? WRONGPASS : NOAUTH);
    if (name === "monitor") return upstream.monitor(args);
    if (name === "scan" && args.length > 1 && upstream.matchesReplies)
      return upstream.send([args[0]!, cursors.expand(args[1]!), ...args.slice(2)], (reply) => cursors.shorten(reply));
    // That includes logins with other passwords, which are for the database's own users.
    return upstream.send(args);
  }

  /** The proxy's password is never forwarded. */
  async #logIn({ user, rest }: Login): Promise<void> {
    if (user !== "default" && user !== "") return this.#reply(WRONGPASS);
    if (!this.#upstream) {
      clearTimeout(this.#loginTimer);
      this.#onLogin();
      this.#upstream = new Upstream(this.#client, this.#proxy);
      await this.#upstream.open();
    }
    await (rest ? this.#upstream.send(rest) : this.#reply("+OK\r\n"));
  }

  /** As in Redis, RESET logs out. Forwarding it would also undo the proxy's own login as an ACL user. */
  async #reset(): Promise<void> {
    await this.#upstream?.finish();
    this.#upstream = undefined;
    await this.#reply("+RESET\r\n");
  }

  async #reply(line: string): Promise<void> {
    await this.#upstream?.settled();
    if (this.#client.writable) this.#client.write(line);
  }
}
