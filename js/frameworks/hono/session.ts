// One request's view of a session, and the writes that follow from its changes.
import { warnOnce } from "../../errors/options.js";
import { changesBetween, type Fields, RESERVED, type SessionStore } from "./session-store.js";

/** The result of looking up the request's cookie. */
interface Lookup {
  /** The ID in the cookie, whether or not it has a session. */
  id?: string | undefined;
  fields?: Fields | undefined;
  /** The session has just been given a new ID, whose cookie is on its way to the browser. */
  isJustMoved?: boolean | undefined;
  /** Set if the database failed, so it is unknown whether the visitor has a session. */
  failure?: { error: unknown } | undefined;
}

const NONE: Fields = new Map();

const warnEnded = () =>
  warnOnce("changes to a session were discarded because it expired, or another request destroyed or regenerated it");

/** A visitor's session. Values are stored as JSON, and may be changed in place. */
export class Session {
  /** Whether the request has read or changed the session, which makes the response specific to this visitor. */
  isUsed = false;
  /** @internal Called on each use. */
  onUse: (() => void) | undefined;
  readonly #store: SessionStore;
  readonly #lookup: Lookup;
  readonly #values: Map<string, unknown>;
  /** The names that this request has set. */
  readonly #assigned = new Set<string>();
  #id: string | undefined;
  /** The session in the database, as far as this request knows. */
  #saved: { id: string; fields: Fields } | undefined;
  /** Whether the request has read stored data, so that its writes may depend on the visitor being signed in. */
  #hasRead = false;
  #mustDestroy = false;
  #isRegenerated = false;

  /** @internal */
  constructor(store: SessionStore, lookup: Lookup) {
    const { id, fields } = lookup;
    this.#store = store;
    this.#lookup = lookup;
    // An ID without a session is never adopted, because an attacker may have chosen it.
    this.#saved = id && fields ? { id, fields } : undefined;
    this.#id = this.#saved?.id;
    this.#values = new Map([...(fields ?? NONE)].map(([name, json]) => [name, JSON.parse(json)]));
  }

  /** The session ID. Keep it secret: anyone who knows it can act as the visitor. */
  get id(): string {
    this.#use();
    this.#hasRead ||= this.#id !== undefined && this.#id === this.#lookup.id;
    return (this.#id ??= crypto.randomUUID());
  }

  /** Returns a value, or `undefined` if there is none. */
  get<T = any>(name: string): T | undefined {
    this.#use();
    this.#hasRead ||= this.#values.has(name) && !this.#assigned.has(name);
    return this.#values.get(name) as T | undefined;
  }

  /** Sets a value. `undefined` deletes it. */
  set(name: string, value: unknown): void {
    this.#use();
    if (String(name).startsWith(RESERVED)) throw new RangeError("a session value's name cannot start with \\0");
    this.#assigned.add(name);
    this.#values.set(name, value);
  }

  delete(name: string): void {
    this.set(name, undefined);
  }

  /** Moves the session to a new ID. Call it when a visitor signs in, to prevent session fixation. */
  regenerate(): void {
    this.#use();
    this.#id = undefined;
    this.#isRegenerated = true;
  }

  /** Ends the session, to sign the visitor out. A later `set()` starts a new one. */
  destroy(): void {
    this.regenerate();
    this.#values.clear();
    this.#mustDestroy = true;
  }

  #use(): void {
    this.isUsed = true;
    if (this.#lookup.failure) throw this.#lookup.failure.error;
    this.onUse?.();
  }

  /** @internal Whether the session is stored or has values to store. */
  get exists(): boolean {
    return this.#saved !== undefined || this.#values.size > 0;
  }

  /**
   * @internal Writes the changes since the last call. Calls must not overlap. Returns the cookie's new value, "" to
   * clear the cookie, or undefined to leave it.
   */
  async save({ canSetCookie = false, renew = false } = {}): Promise<string | undefined> {
    // The handler may still be running, so everything is read before the first await.
    const fields = new Map<string, string>();
    for (const [name, value] of this.#values) {
      const json = JSON.stringify(value) as string | undefined;
      if (json !== undefined) fields.set(name, json);
    }
    const saved = this.#saved;
    if (saved && saved.id === this.#id) return this.#update(saved, fields, renew);
    if (this.#lookup.isJustMoved && !this.#isRegenerated) {
      // The cookie of a new session would replace the one from the sign-in.
      if (fields.size > 0) warnEnded();
      return undefined;
    }

    const id = fields.size > 0 && canSetCookie ? (this.#id ??= crypto.randomUUID()) : undefined;
    if (fields.size > 0 && !canSetCookie)
      warnOnce(
        "changes to a session were discarded because they need a new cookie, and the response headers were already sent. Create or regenerate the session before returning the response",
      );
    if (this.#mustDestroy || (saved && fields.size === 0)) return this.#replace(id, fields);
    if (!id) return undefined;
    if (!saved) return this.#create(id, fields);

    const assigned = new Map([...fields].filter(([name]) => this.#assigned.has(name)));
    if (await this.#store.move(saved.id, id, saved.fields, fields, this.#assigned)) {
      this.#saved = { id, fields };
      return id;
    }
    this.#saved = undefined;
    for (const name of fields.keys()) if (!this.#assigned.has(name)) this.#values.delete(name);
    return this.#createAfterEnd(id, assigned);
  }

  async #update(saved: { id: string; fields: Fields }, fields: Fields, renew: boolean): Promise<string | undefined> {
    const { id } = saved;
    const changes = changesBetween(saved.fields, fields);
    if (changes.size === 0 && !renew) return undefined;
    const isLive = await this.#store.update(id, changes, renew).catch((error: unknown) => {
      if (changes.size > 0) throw error;
      warnOnce(`a session could not be renewed because of ${(error as Error).name}. The next request tries again`);
      return false;
    });
    this.#saved = { id, fields };
    if (!isLive && changes.size > 0) warnEnded();
    return isLive && renew ? id : undefined;
  }

  /** Destroys the session, and starts another if `id` is given. */
  async #replace(id: string | undefined, fields: Fields): Promise<string | undefined> {
    // The cookie's ID counts even if it did not load, because a concurrent request may just have regenerated it.
    const oldId = this.#saved?.id ?? this.#lookup.id;
    this.#mustDestroy = false;
    if (!oldId) return id && this.#create(id, fields);
    const existed = await this.#store.destroy(oldId).catch((error: unknown) => {
      this.#mustDestroy = true;
      throw error;
    });
    this.#saved = undefined;
    return (id && (await (existed ? this.#create(id, fields) : this.#createAfterEnd(id, fields)))) ?? "";
  }

  async #create(id: string, fields: Fields): Promise<string> {
    await this.#store.create(id, fields);
    this.#saved = { id, fields };
    return id;
  }

  /**
   * Starts a session although the previous one ended during the request. That is safe only if the request read nothing
   * from it, because the result is then the same as if the request had arrived later.
   */
  async #createAfterEnd(id: string, fields: Fields): Promise<string | undefined> {
    if (fields.size === 0) return undefined;
    if (!this.#hasRead) return this.#create(id, fields);
    warnEnded();
    this.#values.clear();
    return undefined;
  }
}
