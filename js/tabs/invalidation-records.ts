// The invalidations that no engine has run yet. They are in localStorage, because only its writes are synchronous, and so
// survive a page that reloads at once. Each target has one item, which bounds their number:
//
//   cachelet:invalid:"NAME"[DATABASE,KEY]             "ID GENERATION"
//   cachelet:invalid:"NAME"[DATABASE,PATTERN,true]    the same
//
// The ID tells a later invalidation of the same target from one that has just been run.

/** A key, or a glob pattern of keys. */
export type Target = readonly [database: number, name: string, isPattern?: true];

/** A target as JSON, and the value of its item. */
export type InvalidationRecord = readonly [target: string, value: string];

export const generationOf = ([, value]: InvalidationRecord): string => value.slice(value.indexOf(" ") + 1);

/** Workers have no localStorage, and a page may be denied access to it. */
function pageStorage(): Storage | undefined {
  try {
    return globalThis.document?.defaultView?.localStorage ?? undefined;
  } catch {
    return undefined;
  }
}

export class InvalidationRecords {
  readonly #prefix: string;
  readonly #storage = pageStorage();
  /** Records that this tab may not find in localStorage. */
  readonly #unshared = new Map<string, string>();

  constructor(name: string) {
    this.#prefix = `cachelet:invalid:${JSON.stringify(name)}`;
  }

  get hasStorage(): boolean {
    return this.#storage !== undefined;
  }

  all(): InvalidationRecord[] {
    const storage = this.#storage;
    const names = Object.keys(storage ?? {}).filter((name) => name.startsWith(this.#prefix));
    const stored = names.map((name) => [name.slice(this.#prefix.length), storage!.getItem(name) ?? ""] as const);
    return [...stored, ...this.#unshared];
  }

  /** Returns false if they last only as long as this tab. */
  store(records: readonly InvalidationRecord[]): boolean {
    try {
      for (const [target, value] of records) this.#storage!.setItem(this.#prefix + target, value);
      return true;
    } catch {
      this.remember(records);
      return false;
    }
  }

  remember(records: readonly InvalidationRecord[]): void {
    for (const [target, value] of records) this.#unshared.set(target, value);
  }

  remove(records: readonly InvalidationRecord[]): void {
    for (const [target, value] of records) {
      if (this.#unshared.get(target) === value) this.#unshared.delete(target);
      if (this.#storage?.getItem(this.#prefix + target) === value) this.#storage.removeItem(this.#prefix + target);
    }
  }
}
