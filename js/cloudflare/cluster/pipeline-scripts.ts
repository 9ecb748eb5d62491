// Remembers the scripts that a WebSocket's client has loaded. A shard can hibernate between two windows, which clears its
// script cache, so each call first loads the scripts that it refers to. Retrying on NOSCRIPT would be unsafe, because a
// script can return that error after it has written.
import type { Args } from "../../client/core/endpoint.js";
import { commandName, word } from "../../client/names.js";
import { textOf } from "../../client/subscription.js";

/** A connection that is never idle could load scripts without end, so the least recently loaded ones are forgotten. */
const MAX_BYTES = 1 << 20;

/** An idle connection keeps this much, because its client may wait for SCRIPT LOAD before it sends the pipeline. */
const MAX_IDLE_BYTES = 64 << 10;

/** The memory of a script besides its source. */
const SCRIPT_OVERHEAD_BYTES = 256;

/** The size of the reply to SCRIPT LOAD. */
const LOAD_REPLY_BYTES = 47;

interface Script {
  readonly source: Uint8Array<ArrayBuffer>;
  /** Computed only if the pipeline uses EVALSHA. */
  sha?: string;
}

async function shaOf(source: Uint8Array<ArrayBuffer>): Promise<string> {
  const digest = new Uint8Array(await crypto.subtle.digest("SHA-1", source));
  return digest.toHex();
}

export class PipelineScripts {
  /** By source. */
  readonly #scripts = new Map<string, Script>();
  readonly #unhashed = new Set<Script>();
  readonly #bySha = new Map<string, Script>();
  #bytes = 0;
  /** The script of each EVALSHA in the current batch that follows its loading. */
  readonly #used = new Map<Args, Script>();

  /** The room that a call may need for the replies to {@link loadsFor}. */
  get replyBytes(): number {
    return new Set(this.#used.values()).size * LOAD_REPLY_BYTES;
  }

  /** Examines the next batch before it is sent. */
  async note(commands: readonly Args[]): Promise<void> {
    this.#used.clear();
    for (const args of commands) {
      const name = commandName(args);
      const subcommand = name === "script" ? word(args[1]) : undefined;
      if (name === "eval" || name === "eval_ro") this.#add(args[1]);
      else if (subcommand === "load") this.#add(args[2]);
      else if (subcommand === "flush") this.#trimTo(0);
      else if (name === "evalsha" || name === "evalsha_ro") {
        if (this.#unhashed.size > 0) await this.#hashAll();
        const script = this.#bySha.get(word(args[1]));
        if (script) this.#used.set(args, script);
      }
    }
  }

  /** The commands that must precede these in the same call. */
  loadsFor(commands: readonly Args[]): Args[] {
    if (this.#used.size === 0) return [];
    const scripts = new Set(commands.flatMap((args) => this.#used.get(args) ?? []));
    return Array.from(scripts, ({ source }) => ["SCRIPT", "LOAD", source]);
  }

  /** Releases memory, because the pipeline has ended. */
  shrink(): void {
    this.#trimTo(MAX_IDLE_BYTES);
    this.#used.clear();
  }

  #add(source: unknown): void {
    if (!(source instanceof Uint8Array)) return;
    const text = textOf(source);
    // The argument is a view of its whole message.
    const script = this.#scripts.get(text) ?? { source: new Uint8Array(source) };
    if (!this.#scripts.delete(text)) {
      this.#bytes += source.length + SCRIPT_OVERHEAD_BYTES;
      this.#unhashed.add(script);
    }
    // The new script stays, whatever its size.
    this.#trimTo(MAX_BYTES);
    this.#scripts.set(text, script);
  }

  #trimTo(maxBytes: number): void {
    for (const [text, script] of this.#scripts) {
      if (this.#bytes <= maxBytes) return;
      this.#scripts.delete(text);
      this.#unhashed.delete(script);
      if (script.sha) this.#bySha.delete(script.sha);
      this.#bytes -= script.source.length + SCRIPT_OVERHEAD_BYTES;
    }
  }

  async #hashAll(): Promise<void> {
    for (const script of this.#unhashed) {
      script.sha = await shaOf(script.source);
      this.#bySha.set(script.sha, script);
    }
    this.#unhashed.clear();
  }
}
