// The client-side cache: replies of a server, until it reports that their key has changed.
import { SWEEPS } from "../../generated/reads.js";
import type { Reply } from "../../resp/codec.js";
import { membersOf } from "../names.js";
import { textOf } from "../subscription.js";
import type { Args } from "./endpoint.js";
import { onlyReply } from "./executor.js";
import { isText, readsOneKey, sizeOf } from "./cacheable.js";
import { type Limits, ReplyStore, type StoredEntry } from "./reply-store.js";

/** The server would report a key with a lone surrogate under another name. */
const LONE_SURROGATE = /\p{Surrogate}/u;

const isSweep = membersOf(SWEEPS);

interface Entry extends StoredEntry {
  /** It may still be outstanding. */
  readonly reply: Promise<Reply>;
  /** When the key expires, by the clock of this machine. */
  expiresAt: number;
}

/** Identifies a command in the cache. Returns undefined if the command is not cacheable. */
export function cacheId(args: Args, binary: boolean): string | undefined {
  return args.length > 1 && isText(args) && readsOneKey(args) && !LONE_SURROGATE.test(String(args[1]))
    ? JSON.stringify([binary, ...args.map(String)])
    : undefined;
}

export class ReplyCache extends ReplyStore<Entry> {
  constructor(readonly limits: Required<Limits>) {
    super();
  }

  /** Returns a command's reply, unless its key has expired. */
  find(id: string): Promise<Reply> | undefined {
    const entry = this.get(id);
    return entry && Date.now() >= entry.expiresAt ? void this.delete(entry) : entry?.reply;
  }

  /** Whether the reply to GET is cached. */
  hasString(key: string): boolean {
    return this.find(cacheId(["GET", key], false) ?? "") !== undefined;
  }

  /** Sends a command, along with PTTL for its key, and caches the outstanding reply unless it rejects. */
  fetch(id: string, args: Args, send: (commands: Args[]) => Promise<Reply[]>): Promise<Reply> {
    const key = String(args[1]);
    const sentAt = Date.now();
    const reply = send([args, ["PTTL", key]]).then((replies) => {
      const ttl = replies[1];
      if (typeof ttl === "number" && ttl >= 0) entry.expiresAt = sentAt + ttl;
      return onlyReply(replies);
    });
    const entry: Entry = { id, keys: [key], size: 0, reply, expiresAt: Infinity };
    this.add(entry, this.limits);
    reply.then(
      (value) => this.grow(entry, sizeOf(value), this.limits),
      () => this.delete(entry),
    );
    return reply;
  }

  /** Applies an invalidation from CLIENT TRACKING, and ignores other pushes. */
  applyPush([kind, keys]: Reply[]): void {
    if (textOf(kind) !== "invalidate") return;
    if (Array.isArray(keys)) for (const key of keys) this.invalidate(textOf(key));
    else this.clear();
  }

  /** Deletes the replies that a command may change, so that the client reads its own writes. */
  changed(args: Args): void {
    if (this.isEmpty || readsOneKey(args)) return;
    if (isSweep(args)) this.clear();
    else for (const arg of args) this.invalidate(typeof arg === "object" ? new TextDecoder().decode(arg) : String(arg));
  }
}
