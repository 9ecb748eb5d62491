// Commands that a full database may refuse.
import assert from "node:assert/strict";

/** Runs a command, and returns false if there is no memory for it. */
export function attempt(db, ...command) {
  try {
    db.call(...command);
    return true;
  } catch (error) {
    assert.match(error.message, /OOM|out of memory/);
    return false;
  }
}
