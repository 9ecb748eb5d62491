// Makes a session of HOTKEYS survive hibernation and restarts.
//
// The engine decides when to store it: at START, STOP and RESET, and a second after it has counted a command. An idle
// object therefore hibernates as usual, and a session costs nothing until the next command.
import { messageOf } from "../../database/store/errors.js";
import type { Door } from "../../engine/door.js";
import { warnOnce } from "../../errors/options.js";
import type { SettingRow, SettingsTable } from "./settings-table.js";

const KIND = "hotkeys";
const NAME = "session";

/** Restores the session in `rows`, if there is one, and stores its changes from now on. */
export function persistHotKeys(door: Door, table: SettingsTable, rows: readonly SettingRow[]): void {
  const stored: unknown = rows.find(({ kind }) => kind === KIND)?.value;
  if (stored && !door.rarely((engine) => engine.import_hot_keys(new Uint8Array(stored as ArrayBuffer))))
    warnOnce("cannot restore the session of HOTKEYS. Start a new one");

  let writes = 0;
  const store = (bytes: Uint8Array): string | undefined => {
    try {
      table.atomically(() => {
        if (bytes.length === 0) table.delete(KIND, NAME);
        else table.put({ kind: KIND, name: NAME, value: bytes, classValue: null });
      });
      writes++;
      return undefined;
    } catch (error) {
      warnOnce(`cannot store the session of HOTKEYS, so hibernation loses its latest counts: ${messageOf(error)}`);
      return messageOf(error);
    }
  };
  door.rarely((engine) => engine.set_hot_keys_store(store));
  table.afterRollback(
    () => writes,
    () => {
      const bytes = door.rarely((engine) => engine.export_hot_keys());
      if (bytes) store(bytes);
    },
  );
}

/** Discards the session, if there is one. */
export function discardHotKeys(door: Door): void {
  door.rarely((engine) => engine.import_hot_keys(new Uint8Array()));
}
