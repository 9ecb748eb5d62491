// Chooses the directory for the `worker-N` directories. Two servers must never share a nodes.conf: their nodes would have
// the same IDs, and each cluster would redirect its clients to the other.
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import process from "node:process";
import { files } from "../../storage/files.js";
import type { HostSettings } from "../options.js";
import { unusableDirectory } from "./server-store.js";

/**
 * Returns the directory, which stays locked until the process exits. A server that does not need storage gets a temporary
 * one if its own is locked or unwritable, and `storageError` then says why it cannot save.
 */
export function claimWorkersDirectory(settings: HostSettings): string {
  const root = resolve(settings.storage);
  try {
    // Workers without persistence have no store whose lock would protect them. The lock of the root keeps out a single
    // server, whose data would otherwise compete with theirs at the next start.
    for (const directory of [join(root, "worker-1"), ...(settings.needsStorage ? [root] : [])]) {
      const lock = files(directory).open();
      process.on("exit", () => void lock.close());
    }
    return root;
  } catch (error) {
    if (settings.needsStorage) throw unusableDirectory(error, settings);
    settings.storageError ||= (error as Error).message;
    const temporary = mkdtempSync(join(tmpdir(), "cachelet-workers-"));
    process.on("exit", () => rmSync(temporary, { recursive: true, force: true }));
    return temporary;
  }
}
