// Makes CONFIG SET, ACL SETUSER and ACL DELUSER survive hibernation and restarts. hot-keys.ts does the same for HOTKEYS.
//
// The engine reports each change before it replies, so the row is committed with the turn's other writes, and other
// commands pay nothing. A row also records the class's value at that time. Once that differs, the class wins.
//
// A user that the class's constructor defines is part of the class. Its row, which is empty if it was deleted, applies only
// once the constructor has defined it in the same way again.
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

/** Stands for the constructor's rules if it has added them to a stored user. The next start sees them alone. */
const UNKNOWN_RULES = "unknown rules";

/** Rules have spaces, unlike the hash of the class's password. */
const overridesConstructor = ({ classValue }: SettingRow): boolean => classValue?.includes(" ") ?? false;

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
  /** The rules of the users that the constructor has defined. */
  readonly #classUsers = new Map<string, string>();
  /** Those of them that had been restored before. */
  readonly #mixedUsers = new Set<string>();
  /** The rows of users that wait for the constructor's definition. */
  readonly #deferred = new Set<SettingRow>();
  readonly #overridden: SettingRow[] = [];
  /** The last stored change of each setting since the object started. */
  readonly #changes = new Map<string, Change>();
  #writes = 0;
  /** Set during commands that only bring the engine in line with the table. */
  #isRestoring = false;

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
    this.#restoreRows(this.#stored);
  }

  #restoreRows(rows: readonly SettingRow[]): void {
    for (const row of rows) {
      if (row.kind === "parameter") this.#restoreParameter(row);
      else if (row.kind === "user" && overridesConstructor(row)) this.#deferred.add(row);
      else if (row.kind === "user") this.#restoreUser(row);
    }
  }

  /** Applies the stored changes to the users that the constructor has defined so far. */
  restoreConstructedUsers(): void {
    for (const row of this.#deferred) {
      const rules = this.#classUsers.get(row.name);
      if (!rules || (row.classValue !== rules && row.classValue !== UNKNOWN_RULES)) continue;
      this.#deferred.delete(row);
      this.#restoreUser(row);
      if (row.classValue !== this.#classValueOfUser(row.name)) this.#store([{ ...row, kind: "user", previous: "" }]);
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
    const store = (fields: string[]) => {
      if (this.#isRestoring) return undefined;
      const changes = changesOf(fields);
      if (!isStarted || !isConstructing()) return this.#store(changes);
      for (const change of changes) if (change.kind === "user") this.#noteClassUser(change);
      return undefined;
    };
    this.#door.rarely((engine) => engine.set_settings_store(store));
    this.#yieldToClass();
    isStarted = true;
    persistHotKeys(this.#door, this.#table, this.#stored.splice(0));
  }

  #noteClassUser({ name, value }: Change): void {
    this.#classUsers.set(name, value);
    if (this.#users.has(name)) this.#mixedUsers.add(name);
  }

  /** Replaces the rows whose values have changed in the class. */
  #yieldToClass(): void {
    for (const { kind, name } of this.#overridden.splice(0)) {
      // A new password in the class replaces the default user's passwords, but not its permissions.
      if (kind === "user") this.#command("CONFIG", "SET", "requirepass", this.#classPassword);
      else this.#table.delete(kind, name);
    }
  }

  /** The stored parameters and users, for {@link adopt}. */
  export(): SettingRow[] {
    return [...this.#table.read("parameter"), ...this.#table.read("user")];
  }

  /** Replaces the stored parameters and users with those of another object of the class. Changes nothing if it cannot store them. */
  adopt(rows: readonly SettingRow[]): void {
    const own = this.export();
    if (JSON.stringify(own) === JSON.stringify(rows)) return;
    this.#table.atomically(() => {
      for (const { kind, name } of own) this.#table.delete(kind, name);
      for (const row of rows) this.#table.put(row);
    });
    this.#revert();
    this.#restoreRows(rows);
    this.restoreConstructedUsers();
    this.#yieldToClass();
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
    discardHotKeys(this.#door);
    this.#revert();
  }

  #revert(): void {
    for (const [name, value] of this.#initial) this.#door.configure(name, [value]);
    this.#initial.clear();
    this.#changes.clear();
    this.#deferred.clear();
    if (this.#users.has(DEFAULT_USER)) {
      this.#configureUser(DEFAULT_USER, INITIAL_DEFAULT_USER);
      this.#door.configure("requirepass", [this.#classPassword]);
    }
    for (const name of this.#users) {
      const rules = !this.#mixedUsers.has(name) && this.#classUsers.get(name);
      if (rules) this.#configureUser(name, rules);
      else if (name !== DEFAULT_USER) this.#changeUser("DELUSER", name);
    }
    this.#users.clear();
  }

  /** Runs an ACL command with the words of a directive, and stores nothing. */
  #changeUser(subcommand: "SETUSER" | "DELUSER", line: string): void {
    this.#isRestoring = true;
    try {
      this.#command("ACL", subcommand, ...this.#words(line));
    } finally {
      this.#isRestoring = false;
    }
  }

  get #classPassword(): string {
    return this.#classConfig.get("requirepass") ?? "";
  }

  /** The class's value in the engine's notation, so that `16mb` equals 16777216. */
  #classValue(name: string, initial: string): string | null {
    // `maxmemory` follows the class's `memoryLimit` unless `config` sets it.
    return this.#classConfig.has(name) || name === "maxmemory" ? initial : null;
  }

  #classValueOfUser(name: string): string | null {
    const rules = this.#classUsers.get(name);
    if (rules) return this.#mixedUsers.has(name) ? UNKNOWN_RULES : rules;
    return name === DEFAULT_USER ? this.#classPasswordHash : null;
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
      if (value === "") this.#changeUser("DELUSER", name);
      else this.#configureUser(name, value);
      if (isDefault && !overridesConstructor(row) && row.classValue !== this.#classPasswordHash)
        this.#overridden.push(row);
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
    const credential = changes.find(({ kind }) => kind === "credential");
    if (credential) return `a Durable Object stores no credentials. Set ${credential.name} in the class's config`;
    for (const { kind, name, previous } of changes) {
      if (kind === "user") this.#users.add(name);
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
    if (kind === "user") {
      const classValue = this.#classValueOfUser(name);
      if (value === "" && classValue === null) this.#table.delete(kind, name);
      else this.#table.put({ kind, name, value, classValue });
    } else if (kind === "parameter") {
      const initial = this.#initial.get(name)!;
      if (value === initial) this.#table.delete(kind, name);
      else this.#table.put({ kind, name, value, classValue: this.#classValue(name, initial) });
    }
  }

  #configureUser(name: string, rules: string): void {
    // A directive cannot define a user again, and no command can run before the data has loaded.
    if (this.#classUsers.has(name)) this.#changeUser("SETUSER", `${name} reset ${rules}`);
    else this.#door.configure("user", this.#words(`${name} ${rules}`));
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
