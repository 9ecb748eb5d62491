// WebKit drops the IndexedDB transactions of a page that is being left, but not its writes to localStorage. So the page
// copies its unconfirmed operations there, and the next owner stores them before it reads anything.
//
// A change to localStorage may reach another tab late, or be undone by a crash, so the existence of a record proves
// nothing. It names the state that it continues, and is used only if the next owner's claim finds that state. The claim
// also ends that state, so no record is used twice.
//
// Exit format 1:
//
//   cachelet:NAME:open  a random ID, until the owner has closed the store or its page has been left
//   cachelet:NAME:exit  1:<32-bit FNV-1a of the JSON, in decimal>:<JSON of `Contents`>
import { fromBase64, toBase64 } from "../../resp/base64.js";
import type { Operation } from "../adapter.js";
import type { PendingWrites, Version } from "./indexeddb-fence.js";
import { sizeOf } from "./last-writes.js";

/** The application needs localStorage too, which holds about 5 MB. */
const MAX_BYTES = 512 << 10;

/** How long a takeover waits for the former owner to leave. A closing tab usually takes less than 100 ms. */
const EXIT_TIMEOUT_MS = 500;

interface Contents extends PendingWrites {
  /** The new bytes of each object in Base64, or null to delete it. */
  readonly changes: readonly (readonly [name: string, bytes: string | null])[];
  /** The number of other objects. Over quota, objects are deleted without a change of version. */
  readonly others: number;
}

function withHeader(json: string): string {
  let hash = 0x811c9dc5;
  for (let index = 0; index < json.length; index++) hash = Math.imul(hash ^ json.charCodeAt(index), 0x01000193);
  return `1:${hash >>> 0}:${json}`;
}

/** Returns undefined if localStorage is blocked or full. The store works without it. */
function attempt<T>(use: () => T): T | undefined {
  try {
    return use();
  } catch {
    return undefined;
  }
}

export class ExitRecord {
  readonly #key: string;
  readonly #openKey: string;
  readonly #id = Math.random().toString(36);
  /** This owner's turn, and the names of the objects that it knows to be stored. */
  #turn = 0;
  #names = new Set<string>();
  /** The store's version at the claim, unless the former owner was still writing. */
  #found: Version | undefined;

  /** Returns undefined in workers, and in browsers that commit a page's last transaction. */
  static ifNeeded(database: string, signal: AbortSignal): ExitRecord | undefined {
    const isNeeded = globalThis.document && globalThis.navigator?.vendor?.startsWith("Apple");
    return isNeeded ? new ExitRecord(database, signal) : undefined;
  }

  private constructor(database: string, signal: AbortSignal) {
    this.#key = `${database}:exit`;
    this.#openKey = `${database}:open`;
    // A record that arrives too late to be used must not outlive a sign-out.
    addEventListener("storage", ({ key }) => key === this.#key && this.removeUnlessNewer(), { signal });
  }

  /** WebKit releases the Web Locks of a closing tab before its `pagehide` event, so a successor would miss the record. */
  async waitForExit(): Promise<void> {
    const isOpen = (): boolean => !!attempt(() => localStorage.getItem(this.#openKey));
    if (!isOpen()) return;
    const listening = new AbortController();
    await new Promise<void>((resolve) => {
      addEventListener("storage", () => isOpen() || resolve(), { signal: listening.signal });
      setTimeout(resolve, EXIT_TIMEOUT_MS);
    });
    listening.abort();
  }

  /** Ends a successor's {@link waitForExit}. */
  exited(): void {
    attempt(() => localStorage.getItem(this.#openKey) === this.#id && localStorage.removeItem(this.#openKey));
  }

  /** Notes what the transaction that took `turn` has read. */
  claimed(turn: number, names: readonly string[], found: Version | undefined): void {
    this.#turn = turn;
    this.#names = new Set(names);
    this.#found = found;
    attempt(() => localStorage.setItem(this.#openKey, this.#id));
  }

  stored(operations: readonly Operation[]): void {
    for (const { kind, name } of operations) {
      if (kind === "delete") this.#names.delete(name);
      else this.#names.add(name);
    }
  }

  cleared(): void {
    this.#names.clear();
  }

  /** Saves the operations of the pending writes. If they do not fit, an earlier record stays valid, as a prefix of them. */
  save(pending: PendingWrites, operations: readonly Operation[]): void {
    const latest = [...new Map(operations.map((operation) => [operation.name, operation])).values()];
    if (latest.length === 0 || sizeOf(latest) > MAX_BYTES) return;
    const changes = latest.map((each) => [each.name, each.kind === "delete" ? null : toBase64(each.bytes)] as const);
    const contents: Contents = { ...pending, changes, others: this.#countOthers(changes) };
    attempt(() => localStorage.setItem(this.#key, withHeader(JSON.stringify(contents))));
  }

  /** Removes the record, and returns its operations if they continue the store. Call it before the first write. */
  take(): Operation[] | undefined {
    const [record, found] = [this.#read(), this.#found];
    this.remove();
    if (!record || !found || found.mark !== record.mark) return undefined;
    // The operations include those of the earlier pending writes, and repeating these changes nothing.
    if (found.write < record.confirmed || found.write >= record.begun) return undefined;
    if (this.#countOthers(record.changes) !== record.others) return undefined;
    return record.changes.map(([name, bytes]) =>
      bytes === null ? { kind: "delete", name } : { kind: "put", name, bytes: fromBase64(bytes) },
    );
  }

  remove(): void {
    attempt(() => localStorage.removeItem(this.#key));
  }

  /** A page that resumes may not know yet that it has had a successor. */
  removeUnlessNewer(): void {
    const record = this.#read();
    if (record && record.turn <= this.#turn) this.remove();
  }

  #read(): Contents | undefined {
    return attempt(() => {
      const text = localStorage.getItem(this.#key) ?? "";
      const json = text.slice(text.indexOf("{"));
      return text === withHeader(json) ? (JSON.parse(json) as Contents) : undefined;
    });
  }

  #countOthers(changes: Contents["changes"]): number {
    return this.#names.size - changes.filter(([name]) => this.#names.has(name)).length;
  }
}
