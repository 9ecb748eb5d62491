// The state that commands have given a connection, so that the next connection can be put into the same state.
import { ReplyError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { word } from "../marks.js";
import type { Args } from "./endpoint.js";

/** Names the connection setting that a command changes, if any. A later command replaces one with the same name. */
function settingOf(args: Args): string | undefined {
  const name = word(args[0]);
  if (name === "auth") return name;
  if (name !== "client") return undefined;
  const subcommand = word(args[1]);
  if (subcommand === "setinfo") return word(args[2]);
  return /^(?:setname|no-evict|no-touch|tracking)$/.test(subcommand) ? subcommand : undefined;
}

export class SessionState {
  database: number;
  /** `lost` means that keys were watched on a connection that is gone, so the next EXEC must fail. */
  watch: "none" | "active" | "lost" = "none";
  /** The commands of a transaction that MULTI has opened. */
  queued: Args[] | undefined;
  /** In the order in which they were last set. */
  readonly #settings = new Map<string, Args>();

  constructor(database = 0, auth?: Args) {
    this.database = database;
    if (auth) this.#settings.set("auth", auth);
  }

  /** The last successful AUTH command. */
  get auth(): Args | undefined {
    return this.#settings.get("auth");
  }

  /** Whether a transaction is being prepared. */
  get isInTransaction(): boolean {
    return this.watch !== "none" || this.queued !== undefined;
  }

  /** Whether the state is exactly that of `new SessionState(database, auth)`. */
  equals(database: number, auth: Args | undefined): boolean {
    const settings = auth ? 1 : 0;
    return (
      this.database === database && this.auth === auth && this.#settings.size === settings && !this.isInTransaction
    );
  }

  /** The commands that restore the settings and the database. */
  restore(): Args[] {
    const commands = [...this.#settings.values()];
    if (this.database !== 0) commands.push(["SELECT", this.database]);
    return commands;
  }

  endTransaction(): void {
    this.watch = "none";
    this.queued = undefined;
  }

  /** Records the effect of a command that received `reply`. */
  record(args: Args, reply: Reply): void {
    const name = word(args[0]);
    const { queued } = this;
    if (queued && (name === "exec" || name === "discard" || name === "reset")) {
      this.endTransaction();
      if (Array.isArray(reply)) queued.forEach((one, at) => this.record(one, reply[at] ?? null));
    } else if (queued) {
      // A refused command is included, because it must abort the transaction on the next connection too.
      if (name !== "multi" && name !== "watch") queued.push(args);
    } else if (!(reply instanceof ReplyError)) this.#apply(name, args);
  }

  #apply(name: string, args: Args): void {
    if (name === "select") this.database = Number(word(args[1]));
    else if (name === "multi") this.queued = [];
    else if (name === "unwatch") this.watch = "none";
    else if (name === "watch" && this.watch === "none") this.watch = "active";
    const setting = settingOf(args);
    if (setting === undefined) return;
    this.#settings.delete(setting);
    this.#settings.set(setting, args);
  }
}
