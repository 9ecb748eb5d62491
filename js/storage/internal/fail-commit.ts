// Restarts a Durable Object for code that has its storage, but no `ctx.abort()`.
//
// Cloudflare resets an object whose writes cannot be committed, and discards them along with its unsent replies. A row that
// violates a deferred foreign key has that effect at the end of the turn, and leaves nothing behind.
import type { Sql } from "./object-table.js";

const CREATE = `CREATE TABLE IF NOT EXISTS cachelet_restart (
  id INTEGER PRIMARY KEY, missing REFERENCES cachelet_restart DEFERRABLE INITIALLY DEFERRED
)`;
const VIOLATE = "INSERT OR REPLACE INTO cachelet_restart VALUES (1, 2)";

/** Makes the commit of this turn fail. `reason` is logged, because Cloudflare's error mentions only the constraint. */
export function failCommit(sql: Sql, reason: string): void {
  console.error(`cachelet: ${reason}`);
  try {
    sql.exec(CREATE).toArray();
    sql.exec(VIOLATE).toArray();
  } catch {
    // The caller throws `reason`, and every later command tries again.
  }
}
