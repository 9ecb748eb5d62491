// Cancels a blocking command, for an abort signal or close(), without losing an element.
//
// Closing its connection is not enough: until the engine notices that, it may pop an element for a reply that nobody
// reads. So another connection sends CLIENT UNBLOCK, and the command's own reply shows which came first.
import { InterruptedError } from "../../errors/index.js";
import type { Reply } from "../../resp/codec.js";
import { afterTicks } from "../../timing/timeouts.js";
import { realTimer } from "../../timing/timers.js";
import { word } from "../marks.js";
import type { Args } from "./endpoint.js";
import { CONFIRM_TIMEOUT_MS, type Pool } from "./pool.js";
import type { Session } from "./session.js";
import { isWrite, mayBlock } from "./traits.js";

/** The pause before CLIENT UNBLOCK is repeated for a command that had not arrived. */
const RETRY_MS = 5;

/** The abort reason of a caller that could not use a reply any more. Its connection is closed at once. */
export const ABANDONED = Symbol("abandoned");

/**
 * Runs a blocking command on a pooled session. After an abort, it resolves if the command had already succeeded, rejects
 * with the signal's reason if the command changed nothing, and rejects with an InterruptedError if that is unknown.
 */
export async function blockUntilAborted(
  pool: Pool,
  session: Session,
  args: Args,
  binary: boolean,
  signal: AbortSignal,
): Promise<Reply[]> {
  const { endpoint } = pool;
  let isSettled = false;
  let isUnblocked = false;
  let cancelTimeout = () => {};
  let cancelRetry = () => {};
  const mayHaveWritten = () => isWrite(args) && session.hasUnansweredRequest;
  const cancel = () => session.close(signal.reason);
  const giveUp = () =>
    mayHaveWritten() ? session.close(new InterruptedError(word(args[0]).toUpperCase(), signal.reason)) : cancel();
  const unblock = async () => {
    if (endpoint.cancelsByClosing) {
      while (endpoint.pendingCommit) await endpoint.pendingCommit;
      return cancel();
    }
    // Each new connection has another ID.
    for (let awaited; awaited !== session.identified;) await (awaited = session.identified);
    if (isSettled) return;
    if (!mayHaveWritten()) return cancel();
    const id = session.clientId;
    // Another connection to an object cluster may reach another Worker, so it accepts the command on the blocked one.
    if (id === 0 && session.isAwaitingReply)
      return void (await session.request([["CLIENT", "UNBLOCK", 0]], false, false));
    // While the session reconnects, there is nothing to unblock yet.
    const reply = session.isAwaitingReply ? id && (await pool.unblock(id)) : 0;
    isUnblocked = reply === 1;
    if (isSettled || isUnblocked) return;
    if (reply === 0) cancelRetry = realTimer(tryToUnblock, RETRY_MS);
    // Without an ID, or permission for the command, closing is the only way.
    else giveUp();
  };
  const tryToUnblock = () => void unblock().catch(giveUp);
  const abort = () => {
    pool.flush();
    // MIGRATE waits for another server, and cannot be taken back.
    if (!mayHaveWritten() || !mayBlock(args) || signal.reason === ABANDONED) return giveUp();
    try {
      cancelTimeout = afterTicks(CONFIRM_TIMEOUT_MS, giveUp);
    } catch {
      // Without a timer, the wait for a confirmation could not be limited.
      return giveUp();
    }
    tryToUnblock();
  };

  const request = session.request([args], false, binary);
  signal.addEventListener("abort", abort);
  try {
    const replies = await request;
    if (replies[0] === null) signal.throwIfAborted();
    return replies;
  } finally {
    isSettled = true;
    signal.removeEventListener("abort", abort);
    cancelTimeout();
    cancelRetry();
    // A CLIENT UNBLOCK that is still on its way must not hit the session's next command.
    if (signal.aborted && !isUnblocked) session.close();
  }
}
