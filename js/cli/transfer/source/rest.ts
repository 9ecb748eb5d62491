// Runs commands through the pipeline route of an Upstash REST API.
import { ReplyError } from "../../../errors/index.js";
import { type Runner, TransferError } from "../../../redis-files/items.js";
import { isBytes } from "../../../resp/bytes.js";
import type { Arg, Reply } from "../../../resp/codec.js";

/** The reply to a command that JSON cannot express. */
export const NOT_TEXT = "ERR a REST API cannot address a name that is not valid UTF-8. Use a redis:// or rediss:// URL";

/** Statuses that stand for an error which the caller handles by its message. */
const STATUS_ERRORS: Record<number, string> = {
  401: "NOAUTH",
  403: "NOAUTH",
  413: "ERR max request size exceeded:",
  429: "ERR too many requests:",
};

const MAX_QUOTED_LENGTH = 300;

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

function toJson(args: readonly Arg[]): string | undefined {
  try {
    return JSON.stringify(args.map((arg) => (isBytes(arg) ? utf8.decode(arg) : String(arg))));
  } catch {
    return undefined;
  }
}

/** A request that fails as a whole gives each of its commands the same error. TRYAGAIN marks a temporary failure. */
export class RestRunner implements Runner {
  readonly name: string;
  readonly #url: string;
  readonly #token: string;
  readonly #timeoutMs: number;
  /** Until then, a network error more likely means a wrong URL than an outage. */
  #hasResponded = false;

  constructor(url: URL, token: string, timeoutMs: number) {
    this.name = url.host;
    this.#url = `${url.href.replace(/\/+$/, "")}/pipeline`;
    this.#token = token;
    this.#timeoutMs = timeoutMs;
  }

  async run(db: number, commands: readonly Arg[][]): Promise<Reply[]> {
    if (db !== 0) return commands.map(() => new ReplyError("ERR a REST API has only database 0"));
    const encoded = commands.map(toJson);
    const sendable = encoded.filter((json) => json !== undefined);
    const replies = sendable.length > 0 ? await this.#post(sendable) : [];
    let at = 0;
    return encoded.map((json) => {
      if (json === undefined) return new ReplyError(NOT_TEXT);
      return replies instanceof ReplyError ? replies : replies[at++]!;
    });
  }

  async #post(commands: readonly string[]): Promise<Reply[] | ReplyError> {
    let response: Response;
    let text: string;
    try {
      response = await fetch(this.#url, {
        method: "POST",
        headers: {
          "content-type": "application/json",
          "upstash-encoding": "base64",
          ...(this.#token && { authorization: `Bearer ${this.#token}` }),
        },
        body: `[${commands.join(",")}]`,
        redirect: "manual",
        signal: AbortSignal.timeout(this.#timeoutMs),
      });
      text = await response.text();
    } catch (error) {
      const { name, message, cause } = error as Error;
      const reason = this.#redact((cause as Error | undefined)?.message || message);
      if (name === "TimeoutError") throw this.#failure(`no reply within ${this.#timeoutMs / 1000} seconds`);
      if (!this.#hasResponded) throw this.#failure(reason);
      return new ReplyError(`TRYAGAIN ${reason}`);
    }
    this.#hasResponded = true;
    return this.#parse(response.status, text, commands.length);
  }

  #parse(status: number, text: string, count: number): Reply[] | ReplyError {
    if (status >= 300 && status < 400)
      throw this.#failure(`HTTP ${status}. Redirects are not followed, to protect the token. Pass the final URL`);
    const body = parseJson(text);
    if (Array.isArray(body) && body.length === count) return body.map((item) => this.#replyOf(item));
    const error = errorIn(body);
    const prefix = STATUS_ERRORS[status] ?? (status >= 500 ? "TRYAGAIN" : undefined);
    if (prefix) return new ReplyError(`${prefix} ${this.#redact(error ?? `HTTP ${status}`)}`);
    if (error === undefined) throw this.#failure(`HTTP ${status}, and the response is not that of an Upstash REST API`);
    return new ReplyError(this.#redact(error));
  }

  #replyOf(item: unknown): Reply {
    const error = errorIn(item);
    if (error !== undefined) return new ReplyError(this.#redact(error));
    if (typeof item === "object" && item !== null && "result" in item) return this.#decode(item.result);
    throw this.#failure("the response is not that of an Upstash REST API");
  }

  #decode(value: unknown): Reply {
    if (Array.isArray(value)) return value.map((item) => this.#decode(item));
    if (typeof value !== "string") return value as Reply;
    // Upstash does not encode this one string.
    if (value === "OK") return Buffer.from(value);
    const bytes = Buffer.from(value, "base64");
    // Buffer.from() skips invalid characters, which would corrupt the values of a server that ignores the header.
    if (bytes.toString("base64") !== value) throw this.#failure("the server does not support Upstash-Encoding: base64");
    return bytes;
  }

  /** A server or a proxy may quote the request in its error. */
  #redact(text: string): string {
    return (this.#token ? text.replaceAll(this.#token, "…") : text).slice(0, MAX_QUOTED_LENGTH);
  }

  #failure(reason: string): TransferError {
    return new TransferError(`${this.name}: ${reason}`);
  }
}

function parseJson(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function errorIn(body: unknown): string | undefined {
  const error = (body as { error?: unknown } | null | undefined)?.error;
  return typeof error === "string" ? error : undefined;
}
