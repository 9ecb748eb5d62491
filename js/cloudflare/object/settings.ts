// Makes CONFIG SET, ACL SETUSER and ACL DELUSER survive hibernation and restarts. hot-keys.ts does the same for HOTKEYS.
//
// The engine reports each change before it replies, so the row is committed with the turn's other writes, and other
// commands pay nothing. A row also records the class's value at that time. Once that differs, the class wins.
import { messageOf } from "../../database/store/errors.js";
import type { Door } from "../../engine/door.js";
import { warnOnce } from "../../errors/options.js";
import { encode } from "../../resp/text.js";
import { discardHotKeys, persistHotKeys } from "./hot-keys.js";
import type { SettingRow, SettingsTable } from "./settings-table.js";
import { afterRollback } from "./transactions.js";

type Config = Readonly<Record<string, string | number>>;

const DEFAULT_USER = "default";
const INITIAL_DEFAULT_USER = "on nopass ~* &* +@all";

/** A change that the engine reports. The value of a deleted user is empty, and so are those of a credential. */
interface Change {
  readonly kind: "parameter" | "credential" | "user";
  readonly name: string;
  readonly value: string;
  readonly previous: string;
}

/** The engine passes the fields of all changes in one array. */
const changesOf = (fields: readonly string[]): Change[] =>
  Array.from({ length: fields.length / 4 }, (_, index) => {
    const [kind, name, value, previous] = fields.slice(4 * index, 4 * index + 4);
    return { kind, name, value, previous } as Change;
  });

export class Settings {
  readonly #table: SettingsTable;
  readonly #config: Config;
  readonly #stored: SettingRow[];
  #door!: Door;
  /** The class's values by canonical name. */
  readonly #classConfig = new Map<string, string>();
  #classPasswordHash: string | null = null;
  /** For each changed parameter, the value that it would otherwise have. */
  readonly #initial = new Map<string, string>();
  /** The names of changed users, quoted as in a directive. */
  readonly #users = new Set<string>();
  readonly #overridden: SettingRow[] = [];
  /** The last stored change of each setting since the object started. */
  readonly #changes = new Map<string, Change>();
  #writes = 0;
  #isResetting = false;

  /** `config` holds the class's values. Throws if a newer release stored the settings. */
  constructor(table: SettingsTable, config: Config) {
    this.#table = table;
    this.#config = config;
    this.#stored = table.read();
  }

  /** Applies the stored settings to an engine that has the class's, before it loads any data. Writes nothing. */
  restore(door: Door): void {
    this.#door = door;
    door.rarely((engine) => {
      for (const [name, value] of Object.entries(this.#config))
        this.#classConfig.set(engine.canonical_name(name) ?? name, String(value));
      if (this.#classPassword) this.#classPasswordHash = engine.password_hash(encode(this.#classPassword));
    });
    for (const row of this.#stored) {
      if (row.kind === "parameter") this.#restoreParameter(row);
      else if (row.kind === "user") this.#restoreUser(row);
    }
  }

  /**
   * Starts storing changes. Call it once the database has opened, because a refused store must stay untouched.
   *
   * Changes are part of the class while `isConstructing` returns true. They are repeated at every start, and ACL SETUSER
   * only adds rules, so storing them would keep a password valid after the class has replaced it.
   */
  start(isConstructing: () => boolean): void {
    let isStarted = false;
    const store = (fields: string[]) => (isStarted && isConstructing() ? undefined : this.#store(changesOf(fields)));
    this.#door.rarely((engine) => engine.set_settings_store(store));
    for (const { kind, name } of this.#overridden.splice(0)) {
      // A new password in the class replaces the default user's passwords, but not its permissions.
      if (kind === "user") this.#command("CONFIG", "SET", "requirepass", this.#classPassword);
      else this.#table.delete(kind, name);
    }
    isStarted = true;
    persistHotKeys(this.#door, this.#table, this.#stored.splice(0));
  }

  /** Stores changes again that the application has rolled back, because they still apply in memory. */
  surviveRollbacks(storage: unknown): void {
    afterRollback(
      storage,
      () => this.#writes,
      () => this.#changes.forEach((change) => this.#write(change)),
    );
  }

  /** Returns the engine to the class's settings, after `deleteAll()` has dropped the table. */
  reset(): void {
    for (const [name, value] of this.#initial) this.#door.configure(name, [value]);
    discardHotKeys(this.#door);
    this.#initial.clear();
    this.#changes.clear();
    if (this.#users.delete(DEFAULT_USER)) {
      this.#configureUser(DEFAULT_USER, INITIAL_DEFAULT_USER);
      this.#door.configure("requirepass", [this.#classPassword]);
    }
    this.#isResetting = true;
    try {
      for (const name of this.#users) this.#command("ACL", "DELUSER", ...this.#words(name));
    } finally {
      this.#isResetting = false;
    }
    this.#users.clear();
  }

  get #classPassword(): string {
    return this.#classConfig.get("requirepass") ?? "";
  }

  /** The class's value in the engine's notation, so that `16mb` equals 16777216. */
  #classValue(name: string, initial: string): string | null {
    // `maxmemory` follows the class's `memoryLimit` unless `config` sets it.
    return this.#classConfig.has(name) || name === "maxmemory" ? initial : null;
  }

  #restoreParameter(row: SettingRow): void {
    const { name, value } = row;
    try {
      const initial = this.#door.rarely((engine) => engine.parameter(name));
      if (initial === undefined) throw new Error("this release has no such parameter");
      if (row.classValue !== this.#classValue(name, initial)) return void this.#overridden.push(row);
      this.#door.configure(name, [value]);
      this.#initial.set(name, initial);
    } catch (error) {
      // The row stays, because it may be valid again after the next deploy.
      warnOnce(`ignoring the stored setting ${name} "${value}": ${messageOf(error)}`);
    }
  }

  #restoreUser(row: SettingRow): void {
    const { name, value } = row;
    const isDefault = name === DEFAULT_USER;
    try {
      // CONFIG GET must not show a password that has been replaced.
      if (isDefault && !value.includes(`#${this.#classPasswordHash}`)) this.#door.configure("requirepass", [""]);
      this.#configureUser(name, value);
      if (isDefault && row.classValue !== this.#classPasswordHash) this.#overridden.push(row);
    } catch (error) {
      // Falling back to the initial default user would let everyone in.
      this.#configureUser(name, "off");
      const reason = messageOf(error).replace(/[0-9a-f]{64}/g, "…");
      warnOnce(`the stored user ${name} is invalid and has been disabled. Recreate it with ACL SETUSER: ${reason}`);
    }
    this.#users.add(name);
  }

  /** Returns the reason if the changes could not be stored, which makes the engine undo them. */
  #store(changes: readonly Change[]): string | undefined {
    if (this.#isResetting) return undefined;
    for (const { kind, name, previous } of changes) {
      if (kind === "user") this.#users.add(name);
      else if (kind === "credential") this.#initial.set(name, this.#classConfig.get(name) ?? "");
      else if (!this.#initial.has(name)) this.#initial.set(name, previous);
    }
    try {
      this.#table.atomically(() => changes.forEach((change) => this.#write(change)));
      for (const change of changes) this.#changes.set(`${change.kind} ${change.name}`, change);
      this.#writes++;
    } catch (error) {
      const reason = messageOf(error);
      if (!reason.includes("SQLITE_FULL") || changes.some(({ kind }) => kind === "user")) return reason;
      // Freeing a full store starts with CONFIG SET appendonly no, so parameters must still be settable.
      warnOnce("CONFIG SET lasts only until the object sleeps, because its storage is full");
    }
    return undefined;
  }

  #write({ kind, name, value }: Change): void {
    if (kind === "credential") {
      warnOnce(
        `CONFIG SET ${name} lasts only until the object sleeps, because credentials are not stored. Set it in the class's config`,
      );
    } else if (kind === "user") {
      const classValue = name === DEFAULT_USER ? this.#classPasswordHash : null;
      if (value === "") this.#table.delete(kind, name);
      else this.#table.put({ kind, name, value, classValue });
    } else {
      const initial = this.#initial.get(name)!;
      if (value === initial) this.#table.delete(kind, name);
      else this.#table.put({ kind, name, value, classValue: this.#classValue(name, initial) });
    }
  }

  #configureUser(name: string, rules: string): void {
    this.#door.configure("user", this.#words(`${name} ${rules}`));
  }

  /** Splits and unquotes the arguments of a directive. */
  #words(line: string): Uint8Array[] {
    return this.#door.readDirectives(encode(`user ${line}`))[0]!.args;
  }

  #command(...args: (string | Uint8Array)[]): void {
    const session = this.#door.open(true);
    const reply = this.#door.call(session, args);
    this.#door.end(session);
    if (reply instanceof Error) throw reply;
  }
}
