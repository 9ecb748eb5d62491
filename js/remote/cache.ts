// The client-side cache: replies of a server, until it reports that their key has changed.
import type { Arg, Reply } from "../resp/codec.js";
import { ReplyError } from "../errors/index.js";
import { READS, SWEEPS } from "../generated/reads.js";

const reads = new Set(READS.split(" "));
const sweeps = new Set(SWEEPS.split(" "));

/** A reply, or one that is on its way. */
interface Entry {
  key: string;
  reply: Promise<Reply>;
  /** When its key expires, by the clock of this machine. */
  until: number;
  /** About how many bytes it takes. */
  size: number;
}

/** What an object takes beside its content, about, in bytes. */
const OBJECT = 64;

/** About how many bytes a reply takes. */
function sizeOf(reply: Reply): number {
  if (typeof reply === "string") return OBJECT + reply.length;
  if (typeof reply !== "object" || reply === null) return 8;
  if (reply instanceof Uint8Array) return OBJECT + reply.length;
  let size = OBJECT;
  if (Array.isArray(reply)) for (const part of reply) size += sizeOf(part);
  else for (const [name, part] of Object.entries(reply)) size += OBJECT + name.length + sizeOf(part as Reply);
  return size;
}

/** What a command asks for, as a text that is the same for the same question; undefined for what is not kept. */
export function question(args: readonly Arg[], binary: boolean): string | undefined {
  const isText = args.length > 1 && args.every((arg) => typeof arg === "string" || typeof arg === "number");
  return isText && reads.has(String(args[0]).toLowerCase()) ? JSON.stringify([binary, ...args.map(String)]) : undefined;
}

/** Replies by question, those used least lately first. */
export class ReplyCache {
  readonly #entries = new Map<string, Entry>();
  readonly #byKey = new Map<string, Set<string>>();

  #size = 0;

  constructor(
    readonly limit: number,
    readonly bytes: number,
  ) {}

  /** The reply to a question, if it is still good. */
  find(asked: string): Promise<Reply> | undefined {
    const entry = this.#entries.get(asked);
    if (!entry) return undefined;
    if (Date.now() >= entry.until) return void this.#drop(asked);
    this.#entries.delete(asked);
    this.#entries.set(asked, entry);
    return entry.reply;
  }

  /** Keeps a reply that is on its way. `left` is how long its key had left when it was asked. */
  keep(asked: string, key: string, reply: Promise<Reply>, left: Promise<Reply>): void {
    const entry: Entry = { key, reply, until: Infinity, size: 0 };
    const begun = Date.now();
    this.#drop(asked);
    this.#entries.set(asked, entry);
    const questions = this.#byKey.get(key) ?? new Set();
    this.#byKey.set(key, questions.add(asked));
    this.#grow(entry, OBJECT + asked.length);
    const forget = () => void (this.#entries.get(asked) === entry && this.#drop(asked));
    reply.then((value) => {
      if (this.#entries.get(asked) !== entry) return;
      const size = sizeOf(value);
      // An error may have had another reason than the key. What is too large is not worth all others.
      if (value instanceof ReplyError || size > this.bytes) forget();
      else this.#grow(entry, size);
    }, forget);
    left.then((ms) => typeof ms === "number" && ms >= 0 && (entry.until = begun + ms), forget);
  }

  /** Counts what an entry takes, and makes room for it. */
  #grow(entry: Entry, size: number): void {
    entry.size += size;
    this.#size += size;
    for (const oldest of this.#entries.keys()) {
      if (this.#entries.size <= this.limit && this.#size <= this.bytes) break;
      this.#drop(oldest);
    }
  }

  #drop(asked: string): void {
    const entry = this.#entries.get(asked);
    if (!entry) return;
    this.#entries.delete(asked);
    this.#size -= entry.size;
    const questions = this.#byKey.get(entry.key);
    questions?.delete(asked);
    if (questions?.size === 0) this.#byKey.delete(entry.key);
  }

  /** Forgets what is known of a key. */
  forget(key: string): void {
    for (const asked of this.#byKey.get(key) ?? []) this.#drop(asked);
  }

  /** Forgets what a command may change: the client's own writes are seen by what it reads next. */
  changed(args: readonly Arg[]): void {
    const name = String(args[0]).toLowerCase();
    if (reads.has(name) || this.#entries.size === 0) return;
    if (sweeps.has(name)) this.clear();
    else
      for (const arg of args)
        this.forget(typeof arg === "object" ? new TextDecoder().decode(arg as Uint8Array) : String(arg));
  }

  clear(): void {
    this.#entries.clear();
    this.#size = 0;
    this.#byKey.clear();
  }
}
