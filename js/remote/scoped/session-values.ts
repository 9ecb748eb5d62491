// Persists the last replies of a scoped client in a browser session's database. Whatever ends the session erases them
// too, even in a tab that has no live client.
//
//   session:live:NAME        a hash. A field is [owner, key] in JSON, and its value is a `StoredReply[]` in JSON
//   session:live-owner:NAME  the user whose values may be read
import { traitsOf } from "../../client/backend.js";
import type { EndpointTraits } from "../../client/core/endpoint.js";
import type { AsyncClient } from "../../client/portable.js";
import { fromBase64, toBase64 } from "../../resp/base64.js";
import { ErasureMark } from "./erasure-mark.js";
import { MAX_KEYS, type OfflineValues, PendingReads, type Replies, type SavedReply, warn } from "./offline.js";

type StoredReply = [id: string, base64: string, expiresAt: number | null];

interface BrowserSession {
  readonly id?: string;
  readonly db: AsyncClient;
  readonly signal: AbortSignal;
}

/** One connection for each session, which closes it. The application's SELECT or MULTI does not affect it. */
const connections = new WeakMap<BrowserSession, AsyncClient>();

export class SessionValues implements OfflineValues {
  readonly #db: AsyncClient;
  readonly #signal: AbortSignal;
  readonly #valuesKey: string;
  readonly #ownerKey: string;
  readonly #mark: ErasureMark;
  readonly #reads = new PendingReads();
  /** The owner of the values that this client has seen. */
  #owner: string | undefined;
  #maySave = false;
  /** False after an erasure or close, so that a store reports the reason without waiting for the database. */
  #mayRead = true;

  constructor(name: string, session: BrowserSession) {
    this.#db = connections.get(session) ?? session.db.client();
    connections.set(session, this.#db);
    this.#signal = session.signal;
    this.#valuesKey = `session:live:${name}`;
    this.#ownerKey = `session:live-owner:${name}`;
    this.#mark = new ErasureMark(name, session.id);
    if (this.#mark.isSet) this.erase();
  }

  readonly #warn = (error: unknown): undefined => (this.#signal.aborted ? undefined : warn(error));

  get(key: string, id: string): Promise<SavedReply | undefined> {
    if (!this.#mayRead) return Promise.resolve(undefined);
    return this.#reads.add(this.#read(key, id).catch(this.#warn));
  }

  async #read(key: string, id: string): Promise<SavedReply | undefined> {
    const owner = await this.#db.get(this.#ownerKey);
    if (owner === null || owner !== (this.#owner ??= owner)) return undefined;
    const text = await this.#db.hget(this.#valuesKey, JSON.stringify([owner, key]));
    const reply = (JSON.parse(text ?? "[]") as StoredReply[]).find(([storedId]) => storedId === id);
    if (!reply || owner !== this.#owner || this.#mark.isSet) return undefined;
    const [, base64, expiresAt] = reply;
    return { bytes: fromBase64(base64), expiresAt: expiresAt ?? undefined };
  }

  abandonReads(): void {
    this.#reads.abandon();
  }

  put(key: string, replies: Replies): void {
    if (this.#maySave) this.#save(JSON.stringify([this.#owner, key]), replies).catch(this.#warn);
  }

  async #save(field: string, replies: Replies): Promise<void> {
    const stored = Array.from(replies, ([id, { bytes, expiresAt }]): StoredReply => [
      id,
      toBase64(bytes),
      expiresAt ?? null,
    ]);
    const [added, count] = await this.#db
      .pipeline()
      .hset(this.#valuesKey, { [field]: JSON.stringify(stored) })
      .hlen(this.#valuesKey)
      .exec();
    if (added === 0 || count <= MAX_KEYS) return;
    // Another save may have chosen the same field.
    for (let deleted = 0; deleted === 0;) {
      const victim = await this.#db.hrandfield(this.#valuesKey);
      if (victim === null) return;
      deleted = await this.#db.hdel(this.#valuesKey, victim);
    }
  }

  claim(owner: string): boolean {
    const hasChanged = (this.#owner ?? owner) !== owner;
    this.#owner = owner;
    this.#maySave = this.#mayRead = true;
    this.#db
      .getset(this.#ownerKey, owner)
      .then((previous) => ((previous ?? owner) === owner ? 0 : this.#db.del(this.#valuesKey)))
      .catch(this.#warn);
    return hasChanged;
  }

  erase(): void {
    this.destroy().catch(this.#warn);
  }

  close(): void {
    this.abandonReads();
    this.#maySave = this.#mayRead = false;
  }

  async destroy(): Promise<void> {
    this.close();
    const deleting = this.#delete();
    const { isStarting }: EndpointTraits = traitsOf(this.#db);
    if (isStarting?.() && this.#mark.isSet) deleting.catch(this.#warn);
    else await deleting;
  }

  async #delete(): Promise<void> {
    // The end of a session erases its whole database.
    if (this.#signal.aborted) return;
    const removeMark = this.#mark.set();
    try {
      await this.#db.del(this.#valuesKey, this.#ownerKey);
      await this.#db.durable();
    } catch (error) {
      if (!this.#signal.aborted) throw error;
    }
    removeMark();
  }
}
