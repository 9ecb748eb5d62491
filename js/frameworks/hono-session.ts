// Sessions for Hono. A cookie has a random id and nothing else; what it stands for is a hash in the database, with JSON in its fields.
import type { Context, MiddlewareHandler } from "hono";
import { checkOptions } from "../errors/options.js";
import { portableOf } from "../cache/below.js";
import { type Duration, milliseconds } from "../cache/duration.js";
import type { Cachelet, AsyncClient } from "../index.js";

/** A database, or what finds it for a request: `(c) => cacheletClient(c.env.CACHE.getByName("app"))`. */
export type Database = Cachelet | AsyncClient | ((c: Context) => Cachelet | AsyncClient);

/** How sessions are kept. */
export interface SessionOptions {
  /** A session ends when nobody has used it for so long; half an hour by default. */
  ttl?: Duration;
  /** The cookie's name; `session` by default. */
  cookie?: string;
  /** Where the cookie is sent; by default to the whole site, but not to its subdomains. */
  path?: string;
  domain?: string;
  /** Whether it comes along from other sites; `Lax` by default: only when somebody follows a link. */
  sameSite?: "Strict" | "Lax" | "None";
  /** Whether it is sent over HTTPS alone, or to localhost; true by default. */
  secure?: boolean;
  /** What the keys begin with; `hono:session:` by default. */
  prefix?: string;
}

/** What `new Hono<SessionEnv>()` knows by it. */
export interface SessionEnv {
  Variables: { session: Session };
}

/** Changes a session unless it has ended meanwhile: what is written late does not bring it back. */
const CHANGE = `if redis.call('EXISTS', KEYS[1]) == 0 then return 0 end
for at = 2, #ARGV, 2 do
  if ARGV[at + 1] == '' then redis.call('HDEL', KEYS[1], ARGV[at]) else redis.call('HSET', KEYS[1], ARGV[at], ARGV[at + 1]) end
end
if ARGV[1] ~= '0' then redis.call('PEXPIRE', KEYS[1], ARGV[1]) end
return 1`;

/** A session is given all of its time anew when this part of it is over, and not with each request. */
const RENEWED = 0.1;

/** What a site remembers of a visitor. Values are JSON, and may be changed in place. */
export class Session {
  /** Somebody looked at it or changed it: the response is for this visitor alone. */
  isUsed = false;
  #id: string;
  /** As it is in the database; nothing of one that is not there. */
  readonly #kept: Readonly<Record<string, string>>;
  readonly #values: Map<string, unknown>;
  /** The id that it had in the database before it was given another. */
  #former: string | undefined;

  /** @internal */
  constructor(id: string | undefined, kept: Readonly<Record<string, string>>) {
    this.#id = id ?? crypto.randomUUID();
    this.#kept = kept;
    this.#values = new Map(Object.entries(kept).map(([name, text]) => [name, JSON.parse(text)]));
  }

  /** Whoever has it is taken for the visitor. */
  get id(): string {
    this.isUsed = true;
    return this.#id;
  }

  get<T = any>(name: string): T | undefined {
    this.isUsed = true;
    return this.#values.get(name) as T | undefined;
  }

  /** Remembers a value; `undefined` forgets it. */
  set(name: string, value: unknown): void {
    this.isUsed = true;
    this.#values.set(name, value);
  }

  delete(name: string): void {
    this.set(name, undefined);
  }

  /** Gives it another id: call this when somebody signs in, so that nobody can have planted the id by which they are known. */
  regenerate(): void {
    this.#former ??= this.id;
    this.#id = crypto.randomUUID();
  }

  /** Ends it, as when somebody signs out. What is set afterwards begins another one. */
  destroy(): void {
    this.#values.clear();
    this.regenerate();
  }

  /** @internal Keeps what has changed. Answers the cookie's new value, empty for none; undefined where it stays as it is. */
  async end(db: AsyncClient, prefix: string, ttl: number, isDue: boolean): Promise<string | undefined> {
    const texts = new Map(
      [...this.#values].map(([name, value]) => [name, JSON.stringify(value) as string | undefined]),
    );
    const wasThere = Object.keys(this.#kept).length > 0;
    if (wasThere && this.#former === undefined) {
      const names = new Set([...Object.keys(this.#kept), ...texts.keys()]);
      const changes = [...names]
        .filter((name) => texts.get(name) !== this.#kept[name])
        .flatMap((name) => [name, texts.get(name) ?? ""]);
      if (changes.length === 0 && !isDue) return undefined;
      const isThere = await db.call("EVAL", CHANGE, 1, prefix + this.#id, isDue ? ttl : 0, ...changes);
      return isDue && isThere === 1 ? this.#id : undefined;
    }
    if (wasThere) await db.unlink(prefix + this.#former!);
    const fields = [...texts].filter((field): field is [string, string] => field[1] !== undefined);
    if (fields.length === 0) return wasThere ? "" : undefined;
    await db
      .multi()
      .hset(prefix + this.#id, Object.fromEntries(fields))
      .pexpire(prefix + this.#id, ttl)
      .exec();
    return this.#id;
  }
}

/**
 * Gives each request the session of its visitor, as `c.var.session`. It begins when something is set.
 *
 * ```js
 * app.use(session(db, { ttl: "7d" }));
 * app.get("/", (c) => c.text(`hello ${c.var.session.get("name") ?? "stranger"}`));
 * ```
 */
export function session(db: Database, options: SessionOptions = {}): MiddlewareHandler<SessionEnv> {
  checkOptions("session", options, { ttl: 1, cookie: 1, path: 1, domain: 1, sameSite: 1, secure: 1, prefix: 1 });
  const { cookie = "session", path = "/", domain, sameSite = "Lax", secure = true, prefix = "hono:session:" } = options;
  const ttl = milliseconds(options.ttl ?? "30m", "ttl");
  if (ttl < 1000 || ttl === Infinity)
    throw new RangeError(`session ttl must be finite and at least 1 second, got ${ttl} ms`);
  if (!/^[\w-]+$/.test(cookie) || /[\s;,]/.test(path + (domain ?? "")))
    throw new RangeError(
      `invalid cookie options ${JSON.stringify({ cookie, path, domain })}: the name allows only letters, digits, _ and -, and path and domain cannot contain whitespace, commas or semicolons`,
    );
  const attributes = `Path=${path}${domain ? `; Domain=${domain}` : ""}; HttpOnly; SameSite=${sameSite}${secure ? "; Secure" : ""}`;

  return async function session(c, next) {
    const client = portableOf(typeof db === "function" ? db(c) : db);
    const sent = (c.req.header("Cookie") ?? "")
      .split(";")
      .map((pair) => pair.trim().split("="))
      .find(([name]) => name === cookie)?.[1];
    // What is no id of ours is not looked up, and an id that is not there is not taken over.
    const id = /^[\da-f-]{36}$/.test(sent ?? "") ? sent : undefined;
    const [kept, left] = id
      ? await client
          .pipeline()
          .hgetall(prefix + id)
          .pttl(prefix + id)
          .exec()
      : [{}, 0];
    const isThere = Object.keys(kept).length > 0;
    const current = new Session(isThere ? id : undefined, kept);
    c.set("session", current);
    await next();
    const value = await current.end(client, prefix, ttl, isThere && left < ttl * (1 - RENEWED));
    // A connection that becomes a WebSocket has its headers already.
    if (c.res.status === 101) return;
    if (value !== undefined)
      c.header("Set-Cookie", `${cookie}=${value}; Max-Age=${value ? Math.ceil(ttl / 1000) : 0}; ${attributes}`, {
        append: true,
      });
    if (current.isUsed) c.header("Vary", "Cookie", { append: true });
  };
}
