// One request's view of a session, and the writes that follow from its changes.
import { warnOnce } from "../../errors/options.js";
import { createId } from "./session-id.js";
import type { Lookup } from "./session-lookup.js";
import { changesBetween, type Fields, RESERVED, type SessionStore } from "./session-store.js";
import { fromField, toField } from "./session-values.js";

const NONE: Fields = new Map();

const warnEnded = () =>
  warnOnce("changes to a session were discarded because it expired, or another request destroyed or regenerated it");

const cookieError = () =>
  new Error(
    "This change to the session needs a new cookie, which the response can no longer set. Create or regenerate the session before returning the response, and not in a WebSocket upgrade",
  );

/** A visitor's session. Values keep their types as in `typed()`, and may be changed in place. */
export class Session {
  /** Whether the request has read or changed the session, which makes the response specific to this visitor. */
  isUsed = false;
  /** @internal Called on each use. */
  onUse: (() => void) | undefined;
  /** @internal */
  onDestroy: (() => void) | undefined;
  readonly #store: SessionStore;
  readonly #lookup: Lookup;
  readonly #cookie: string;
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
  /** Whether the first save has begun, which determines the response's cookie. */
  #isCookieFinal = false;
  /** Once the cookie is final, whether it has an ID under which later changes can be stored. */
  #hasCookie = false;

  /** @internal */
  constructor(store: SessionStore, lookup: Lookup, cookie: string) {
    this.#store = store;
    this.#lookup = lookup;
    this.#cookie = cookie;
    // An ID without a session is never adopted, because an attacker may have chosen it.
    this.#saved = lookup.session;
    this.#id = this.#saved?.id;
    this.#values = new Map([...(this.#saved?.fields ?? NONE)].map(([name, text]) => [name, fromField(text)]));
  }

  /** The session ID. Reading it starts a guest's session. Keep it secret: anyone who knows it can act as the visitor. */
  get id(): string {
    this.#use();
    this.#hasRead ||= this.#id !== undefined && this.#id === this.#lookup.session?.id;
    return (this.#id ??= createId(this.#cookie));
  }

  /** Returns a value, or `undefined` if there is none. */
  get<T = any>(name: string): T | undefined {
    this.#use();
    this.#hasRead ||= this.#values.has(name) && !this.#assigned.has(name);
    return this.#values.get(name) as T | undefined;
  }

  /**
   * Sets a value. `undefined` deletes it. Throws if the value cannot be restored, as for a Promise, or if it would start
   * a session after the response's headers were sent.
   */
  set(name: string, value: unknown): void {
    this.#use();
    if (typeof name === "object") throw new TypeError('set() takes one name and its value, as in set("user", value)');
    if (String(name).startsWith(RESERVED)) throw new RangeError("a session value's name cannot start with \\0");
    if (value !== undefined) {
      if (this.#isCookieFinal && !this.#hasCookie) throw cookieError();
      // An unsupported value fails here, where the stack trace shows the caller.
      toField(value);
    }
    this.#assigned.add(name);
    this.#values.set(name, value);
  }

  delete(name: string): void {
    this.set(name, undefined);
  }

  /**
   * Moves the session to a new ID. Call it when a visitor signs in, to prevent session fixation. Throws after the
   * response's headers were sent.
   */
  regenerate(): void {
    if (this.#isCookieFinal) throw cookieError();
    this.#dropId();
  }

  /** Ends the session, to sign the visitor out. A later `set()` starts a new one. */
  destroy(): void {
    this.#dropId();
    this.#values.clear();
    this.#mustDestroy = true;
    this.onDestroy?.();
  }

  #dropId(): void {
    this.#use();
    this.#id = undefined;
    this.#isRegenerated = true;
    this.#hasCookie = false;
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
    for (const [name, value] of this.#values) if (value !== undefined) fields.set(name, toField(value));
    const saved = this.#saved;
    const isUnmoved = saved !== undefined && saved.id === this.#id;
    // A session that was empty before moves like any other, because ending it would undo a concurrent sign-in.
    const wasEmpty = saved?.fields.size === 0 && !this.#mustDestroy;
    // The application may have stored data under a guest's ID, so the next request must have the same one.
    const hasGivenId = !saved && this.#id !== undefined && !this.#isRegenerated;
    const isKept = fields.size > 0 || wasEmpty || hasGivenId;
    if (!this.#isCookieFinal) this.#hasCookie = isUnmoved || (isKept && canSetCookie);
    this.#isCookieFinal = true;
    if (isUnmoved) return this.#update(saved, fields, renew);
    if (fields.size > 0 && !this.#hasCookie) {
      if (this.#mustDestroy) await this.#replace(undefined, NONE);
      throw cookieError();
    }
    const { ids, ambiguous = [], justMoved = [] } = this.#lookup;
    if (justMoved.length > 0 && !this.#isRegenerated) {
      // The cookie of a new session would replace the one from the sign-in.
      if (fields.size > 0) warnEnded();
      return undefined;
    }

    const id = isKept && canSetCookie ? (this.#id ??= createId(this.#cookie)) : undefined;
    // The first save found that the session had ended, and a stream has changed it since.
    if (fields.size > 0 && !id) warnEnded();
    if (this.#mustDestroy || (saved && !isKept)) return this.#replace(id, fields);
    if (!id) return undefined;
    if (!saved && !this.#isRegenerated) return this.#createForGuest(id, fields);
    if (!saved) {
      await this.#store.destroyAll(ambiguous);
      // Overlapping writes already leave the cookie of a session that has just moved, but regenerations do not.
      await Promise.all(justMoved.map((moved) => this.#store.markChanged(moved)));
      return this.#signIn(
        id,
        fields,
        ids.filter((other) => !justMoved.includes(other)),
      );
    }

    // An overlapping request may have found another of these IDs live too, and so counts as a guest's.
    await this.#store.markReplaced(ids.filter((other) => other !== saved.id));
    const assigned = new Map([...fields].filter(([name]) => this.#assigned.has(name)));
    const result = await this.#store.move(saved.id, id, saved.fields, fields, this.#assigned);
    if (result === "moved") {
      this.#saved = { id, fields };
      return id;
    }
    this.#saved = undefined;
    for (const name of fields.keys()) if (!this.#assigned.has(name)) this.#values.delete(name);
    if (result === "ended") return this.#createAfterEnd(id, assigned);
    return assigned.size > 0 ? this.#dropValues() : undefined;
  }

  async #update(saved: { id: string; fields: Fields }, fields: Fields, renew: boolean): Promise<string | undefined> {
    const { id } = saved;
    const changes = changesBetween(saved.fields, fields);
    if (changes.size === 0 && !renew) return undefined;
    const isLive = await this.#store.update(id, saved.fields, fields, renew).catch((error: unknown) => {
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
    const own = this.#saved?.id;
    // The cookies' IDs count even if they did not load, because a concurrent request may just have regenerated them.
    const others = this.#lookup.ids.filter((other) => other !== own);
    let existed: boolean;
    this.#mustDestroy = false;
    try {
      existed = own !== undefined && (await this.#store.destroy(own));
      // A cookie with another domain outlasts the sign-out, and must not keep the guest from starting a session.
      await Promise.all([this.#store.destroyAll(others), id ?? this.#store.unmarkReplaced(others)]);
    } catch (error) {
      this.#mustDestroy = true;
      throw error;
    }
    this.#saved = undefined;
    if (!id) return own || others.length > 0 ? "" : undefined;
    const cookie = await (existed ? this.#signIn(id, fields) : this.#createAfterEnd(id, fields));
    // If a concurrent sign-in has ended the session, as when a form is submitted twice, its cookie must stay.
    return cookie ?? ((await this.#isReplaced()) ? undefined : "");
  }

  /** Starts a session whose cookie takes precedence over those of overlapping requests with the `replaced` IDs. */
  async #signIn(id: string, fields: Fields, replaced = this.#lookup.ids): Promise<string> {
    await Promise.all([this.#store.markReplaced(replaced), this.#store.create(id, fields)]);
    this.#saved = { id, fields };
    return id;
  }

  /** Starts a session, unless its cookie would replace the one from an overlapping sign-in. */
  async #createForGuest(id: string, fields: Fields): Promise<string | undefined> {
    // Beside other live sessions, the new one would not count either.
    await this.#store.discard(this.#lookup.ambiguous ?? []);
    await this.#store.create(id, fields);
    // The check comes last, so that a sign-in which it misses also responds later.
    if (await this.#isReplaced()) {
      await this.#store.discard([id]);
      return this.#dropValues();
    }
    this.#saved = { id, fields };
    return id;
  }

  #isReplaced(): Promise<boolean> {
    const { ids, startedAt } = this.#lookup;
    return this.#store.isReplaced(ids, Math.max(Date.now() - startedAt, 0));
  }

  #dropValues(): undefined {
    warnEnded();
    this.#values.clear();
    return undefined;
  }

  /**
   * Starts a session although the previous one ended during the request. That is safe only if the request read nothing
   * from it, because the result is then the same as if the request had arrived later.
   */
  async #createAfterEnd(id: string, fields: Fields): Promise<string | undefined> {
    if (fields.size === 0) return undefined;
    return this.#hasRead ? this.#dropValues() : this.#signIn(id, fields);
  }
}
