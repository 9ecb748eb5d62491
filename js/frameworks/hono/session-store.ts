// Stores sessions. Each is a hash with a TTL, with a field for each value. Every transaction involves one key and
// needs neither WATCH nor, except on Redis 6, Lua. So it works on clusters and the slim engine, and opens no connection.
//
// Fields whose names start with a NUL character are bookkeeping:
//   \0moved      The session has a new ID. This hash remains briefly, but cannot be loaded.
//   \0link:ID    The previous or next ID of the session. A sign-out follows these, so it wins a race with a regeneration.
//   \0changed    A regeneration from this ID also changed values, as a sign-in does.
//   \0emptied    Keeps a hash that has no values, so that concurrent requests find the session.
//
// A sign-in that starts a new session leaves the key `ID:replaced` for each previous ID. That key does not name the new
// session. It is separate, because to a regeneration any hash under the old ID means that the session has not ended.
import { Breaker } from "../../cache/breaker.js";
import { traitsOf } from "../../client/backend.js";
import type { AsyncClient } from "../../index.js";
import { timeoutException } from "../../timing/timeouts.js";

/** The encoding of each value. */
export type Fields = ReadonlyMap<string, string>;

/** The new encoding of each changed value, or undefined to delete it. */
export type Changes = ReadonlyMap<string, string | undefined>;

type Hash = Record<string, string>;
type Command = [name: string, ...args: string[]];

export const RESERVED = "\0";
const MOVED = `${RESERVED}moved`;
const LINK = `${RESERVED}link:`;
const CHANGED = `${RESERVED}changed`;
const EMPTIED = `${RESERVED}emptied`;
const REPLACED = ":replaced";

/** A write that changes nothing, and so only keeps a read from replicas and caches. */
const NO_CHANGE: Changes = new Map([[RESERVED, undefined]]);

/** The most IDs of one request that are looked up. A browser has one for each domain and path that the cookie has had. */
export const MAX_IDS = 8;

/** How long a request that began with the previous ID can still regenerate or destroy the session. */
const MOVED_TTL_MS = 60_000;

/** How long requests with the previous ID are assumed to have left the browser before it got the new cookie. */
const IN_FLIGHT_MS = 10_000;

/** A session's values and its remaining lifetime in milliseconds. Without a session, there are no `fields`. */
interface Loaded {
  fields: Fields | undefined;
  ttl: number;
  isJustMoved: boolean;
}

/** The result of a regeneration. Once it is overtaken by a sign-in or a sign-out, that may still delete the new ID. */
type Move = "moved" | "ended" | "overtaken";

/** Replaces the transaction on Redis 6, which lacks `PEXPIRE … NX`. */
const IF_EXISTS = `local previous = redis.call('HGETALL', KEYS[1])
if #previous > 0 then
  for _, command in ipairs(cjson.decode(ARGV[1])) do redis.call(unpack(command)) end
end
return previous`;
const redis6Clients = new WeakSet<AsyncClient>();

const valuesIn = (hash: Hash): Fields => new Map(Object.entries(hash).filter(([name]) => !name.startsWith(RESERVED)));

const exists = (hash: Hash): boolean => Object.keys(hash).length > 0;

const isLive = (hash: Hash): boolean => exists(hash) && !(MOVED in hash);

/** The message of an error and of its cause. An aborted transaction has the reason in its cause. */
const reasonOf = (error: unknown): string => `${(error as Error).message} ${(error as Error).cause}`;

const isOutOfMemory = (error: unknown): boolean => /\bOOM\b/.test(reasonOf(error));

export function changesBetween(before: Fields, after: Fields): Changes {
  const names = [...new Set([...before.keys(), ...after.keys()])];
  return new Map(names.filter((name) => before.get(name) !== after.get(name)).map((name) => [name, after.get(name)]));
}

export class SessionStore {
  readonly #client: AsyncClient;
  readonly #prefix: string;
  readonly #ttl: number;
  readonly #breaker: Breaker;

  constructor(client: AsyncClient, prefix: string, ttlMs: number, timeoutMs: number) {
    this.#client = client;
    this.#prefix = prefix;
    this.#ttl = ttlMs;
    this.#breaker = new Breaker(client, timeoutMs);
  }

  load(id: string): Promise<Loaded> {
    const key = this.#prefix + id;
    const read = () => this.#client.pipeline().hgetall(key).pttl(key);
    return this.#guard("load", "run", async () => {
      let [hash, ttl] = await read().exec();
      // A replica may not have a new session yet. A write that changes nothing sends the pipeline to the master.
      const { reads, isServer } = traitsOf(this.#client);
      if (!exists(hash) && reads && isServer) [hash, ttl] = await read().hdel(key, RESERVED).exec();
      // 05911d7 lost the TTL when one request replaced all values. #atomically() depends on it.
      if (ttl === -1) await this.#client.pexpire(key, this.#ttl);
      // A concurrent renewal gives a moved hash the full TTL.
      const age = (ttl > MOVED_TTL_MS ? this.#ttl : Math.min(MOVED_TTL_MS, this.#ttl)) - ttl;
      return {
        fields: isLive(hash) ? valuesIn(hash) : undefined,
        ttl,
        isJustMoved: MOVED in hash && age < IN_FLIGHT_MS,
      };
    });
  }

  create(id: string, fields: Fields): Promise<void> {
    const key = this.#prefix + id;
    return this.#guard("save", "force", async () => {
      await this.#client
        .multi()
        .call("HSET", key, ...(fields.size > 0 ? [...fields].flat() : [EMPTIED, "1"]))
        .pexpire(key, this.#ttl)
        .exec();
    });
  }

  /** Records that the browser is about to get another cookie in place of these IDs. */
  async markReplaced(ids: readonly string[]): Promise<void> {
    const mark = (key: string) => this.#client.multi().hset(key, MOVED, "1").pexpire(key, MOVED_TTL_MS).exec();
    await Promise.all(this.#replacedKeys(ids).map((key) => this.#guard("save", "force", () => mark(key))));
  }

  /** Whether a request that began `elapsedMs` ago with these IDs may have left the browser before it got another cookie. */
  async isReplaced(ids: readonly string[], elapsedMs: number): Promise<boolean> {
    // The write changes nothing, but keeps the pipeline from replicas and caches.
    const read = (key: string) => this.#client.pipeline().pttl(key).hdel(key, RESERVED).exec();
    const replies = await Promise.all(
      this.#replacedKeys(ids).map((key) => this.#guard("save", "force", () => read(key))),
    );
    return replies.some(([ttl]) => ttl > 0 && MOVED_TTL_MS - ttl < IN_FLIGHT_MS + elapsedMs);
  }

  /** Undoes {@link markReplaced}. */
  unmarkReplaced(ids: readonly string[]): Promise<void> {
    return this.#delete(this.#replacedKeys(ids));
  }

  #replacedKeys(ids: readonly string[]): string[] {
    return ids.slice(0, MAX_IDS).map((id) => this.#prefix + id + REPLACED);
  }

  /** Changes a session and optionally renews its TTL. Returns false if the session has ended or has a new ID. */
  async update(id: string, before: Fields, after: Fields, renew: boolean): Promise<boolean> {
    const changes = changesBetween(before, after);
    const ttl = renew ? this.#ttl : undefined;
    if (before.size > 0 && after.size === 0) {
      try {
        return isLive(await this.#change(id, new Map([...changes, [EMPTIED, "1"]]), ttl));
      } catch (error) {
        // A full database must still delete values.
        if (!isOutOfMemory(error)) throw error;
      }
    }
    return isLive(await this.#change(id, changes, ttl));
  }

  /**
   * Gives a session a new ID and the values `after`. Values that this request neither assigned nor changed in place
   * keep the changes of concurrent requests.
   */
  async move(from: string, to: string, before: Fields, after: Fields, assigned: ReadonlySet<string>): Promise<Move> {
    // The new hash comes first, so that a failure loses nothing and a sign-out that follows the link finds it.
    await this.create(to, new Map([...after, [LINK + from, "1"]]));
    const hasChanges = assigned.size > 0 || changesBetween(before, after).size > 0;
    const tombstone = new Map([...changesBetween(before, new Map()), [MOVED, "1"], [LINK + to, "1"]]);
    if (hasChanges) tombstone.set(CHANGED, "1");
    const previous = await this.#change(from, tombstone, Math.min(MOVED_TTL_MS, this.#ttl));
    let latest = previous;
    // After a concurrent regeneration both IDs are valid, because the browser may keep either cookie.
    const concurrent = isLive(previous) ? [...changesBetween(before, valuesIn(previous))] : [];
    const missed = concurrent.filter(([name]) => !assigned.has(name) && before.get(name) === after.get(name));
    if (missed.length > 0) {
      await this.#change(to, new Map(missed));
      latest = await this.#change(from, NO_CHANGE);
    }
    // A cookie for the unchanged values would replace the one from the sign-in.
    const isOvertaken = CHANGED in latest && !hasChanges;
    if (exists(latest) && !isOvertaken) return "moved";
    await this.discard([to]);
    return exists(previous) ? "overtaken" : "ended";
  }

  /** Records a sign-in with an ID that has moved, so that a concurrent {@link move} yields to it. */
  async markChanged(id: string): Promise<void> {
    await this.#change(id, new Map([[CHANGED, "1"]]));
  }

  /** Deletes sessions in one command, without following their links. */
  discard(ids: readonly string[]): Promise<void> {
    return this.#delete(ids.map((id) => this.#prefix + id));
  }

  /** Deletes sessions. Beyond {@link MAX_IDS}, their linked IDs are not looked up. */
  async destroyAll(ids: readonly string[]): Promise<void> {
    await Promise.all([...ids.slice(0, MAX_IDS).map((id) => this.destroy(id)), this.discard(ids.slice(MAX_IDS))]);
  }

  /** Deletes a session under all its linked IDs. Returns false if it had already ended. */
  async destroy(id: string): Promise<boolean> {
    const ids = new Set([id]);
    let existed = false;
    for (const each of ids) {
      const names = Object.keys(await this.#guard("destroy", "force", () => this.#take(this.#prefix + each)));
      existed ||= names.length > 0;
      for (const name of names) if (name.startsWith(LINK)) ids.add(name.slice(LINK.length));
    }
    return existed;
  }

  async #delete(keys: readonly string[]): Promise<void> {
    if (keys.length > 0) await this.#guard("destroy", "force", () => this.#client.del([...keys]));
  }

  /** Deletes a hash and returns its contents. */
  #take(key: string): Promise<Hash> {
    return this.#atomically(key, [["DEL", key]]).catch((error: unknown) => {
      // A full database refuses transactions. It also refuses regenerations, so there is no race to guard against.
      if (!isOutOfMemory(error)) throw error;
      return this.#pipelined(key, [["DEL", key]]);
    });
  }

  /** Changes a hash only if it exists, and returns its previous contents. */
  #change(id: string, changes: Changes, ttl?: number): Promise<Hash> {
    const key = this.#prefix + id;
    const written = [...changes].filter((field): field is [string, string] => field[1] !== undefined);
    const deleted = [...changes.keys()].filter((name) => changes.get(name) === undefined);
    const commands: Command[] = [];
    if (written.length > 0) commands.push(["HSET", key, ...written.flat()]);
    if (deleted.length > 0) commands.push(["HDEL", key, ...deleted]);
    if (ttl !== undefined) commands.push(["PEXPIRE", key, String(ttl)]);
    return this.#guard("save", "force", () =>
      written.length > 0 ? this.#atomically(key, commands) : this.#pipelined(key, commands),
    );
  }

  /** Reads a hash, and then runs commands that cannot create it. */
  async #pipelined(key: string, commands: Command[]): Promise<Hash> {
    const pipeline = this.#client.pipeline().hgetall(key);
    for (const command of commands) pipeline.call(...command);
    return (await pipeline.exec())[0];
  }

  /** Reads a hash and, if it exists, runs commands on it in the same step. Only the first command may create it. */
  async #atomically(key: string, commands: Command[]): Promise<Hash> {
    const client = this.#client;
    if (!redis6Clients.has(client)) {
      // Every session has a TTL. A hash without one was just created by the first command, and is deleted again.
      const multi = client
        .multi()
        .hgetall(key)
        .call(...commands[0]!)
        .call("PEXPIRE", key, 0, "NX");
      for (const command of commands.slice(1)) multi.call(...command);
      try {
        return (await multi.exec())![0];
      } catch (error) {
        if (!reasonOf(error).includes("wrong number of arguments for 'pexpire'")) throw error;
        redis6Clients.add(client);
      }
    }
    const flat = (await client.call("EVAL", IF_EXISTS, 1, key, JSON.stringify(commands))) as string[];
    return Object.fromEntries(flat.flatMap((name, at) => (at % 2 === 0 ? [[name, flat[at + 1]!]] : [])));
  }

  async #guard<T>(action: string, mode: "run" | "force", request: () => Promise<T>): Promise<T> {
    try {
      return await this.#breaker[mode](request);
    } catch (error) {
      const { name, message } = error as Error;
      // An aborted transaction says nothing about a full database, except in its cause.
      if (message.startsWith("EXECABORT") && (error as Error).cause) throw (error as Error).cause;
      if (name !== "TimeoutError") throw error;
      throw Object.assign(timeoutException(`cannot ${action} the session: ${message}`), { cause: error });
    }
  }
}
