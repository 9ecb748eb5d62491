// The state of a database's backups, which one row of the settings table holds, and INFO shows.
import { messageOf } from "../../database/store/errors.js";
import { warnOnce } from "../../errors/options.js";
import type { SettingsTable } from "../object/settings-table.js";

export interface BackupStatus {
  /** It is stored because Cloudflare does not always tell an object its name. */
  readonly prefix: string;
  /** While a backup is being written, the attempts that it has made from its latest checkpoint. */
  readonly attempts?: number | undefined;
  /** The latest complete backup, and the time at which it was completed. */
  readonly success?: { readonly key: string; readonly bytes: number; readonly time: number } | undefined;
  /** When a later backup last found no keys, and so wrote no file. */
  readonly emptyAt?: number | undefined;
  /** The backups that have failed since then. */
  readonly failure?: { readonly count: number; readonly reason: string; readonly time: number } | undefined;
}

export function readStatus(table: SettingsTable): BackupStatus | undefined {
  const [row] = table.read("backup");
  return row && (JSON.parse(row.value) as BackupStatus);
}

/** A full database needs its backups most, so they go on without the row. */
export function writeStatus(table: SettingsTable, status: BackupStatus): void {
  try {
    table.atomically(() =>
      table.put({ kind: "backup", name: "status", value: JSON.stringify(status), classValue: null }),
    );
  } catch (error) {
    warnOnce(`the status of backups lasts only until the object sleeps: ${messageOf(error)}`);
  }
}

/** The reason of a failure as one line. It names no key, because a read-only token may read INFO. */
export const reasonOf = (error: unknown): string =>
  messageOf(error)
    .replace(/^key ".*" of database/s, "a large key of database")
    .replace(/\s+/g, " ");

export function infoLines({ attempts, success, failure }: Partial<BackupStatus> = {}): string[] {
  return [
    `backup_in_progress:${attempts === undefined ? 0 : 1}`,
    `backup_last_status:${failure ? "err" : "ok"}`,
    `backup_last_error:${failure?.reason ?? ""}`,
    `backup_last_success_time:${Math.floor((success?.time ?? 0) / 1000)}`,
    `backup_last_key:${success?.key ?? ""}`,
    `backup_last_bytes:${success?.bytes ?? 0}`,
  ];
}
