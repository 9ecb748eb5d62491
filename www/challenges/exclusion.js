// @ts-check
// Explains why a lock did not keep a second client out. The stampede and lock challenges share it.
import { duration } from "./failure.js";

/** @import { Diagnosis } from "./failure.js" */
/** @import { Trace, TraceEvent } from "./trace.js" */

/**
 * Returns the command with which a client created its lock before it called the service.
 * @param {Trace} trace
 * @param {TraceEvent} entry The call of the service.
 */
export const acquisitionOf = (trace, entry) =>
  trace.commandsOf(entry.node, entry).findLast(({ created }) => created?.length);

/**
 * Diagnoses a second client that created no lock.
 * @param {Trace} trace
 * @param {TraceEvent} second
 * @returns {Diagnosis}
 */
function explainIntrusion(trace, second) {
  const client = second.node;
  const commands = trace.commandsOf(client, second);
  const write = commands.find(({ wrote }) => wrote);
  const refusal = commands.findLast(({ text, wrote }) => /^(?:H?SET|EVAL)/.test(text) && !wrote);
  if (refusal) {
    const waited = second.at - (trace.last("start", client)?.at ?? 0);
    const cause =
      waited > 5
        ? `${client} gave up waiting after ${duration(waited)}, and went ahead without the lock.`
        : `Redis refused the lock to ${client}, but the code went ahead anyway. The reply says whether the lock was acquired.`;
    return { cause, moment: waited > 5 ? second : refusal };
  }
  if (!write)
    return { cause: `${client} took no lock in Redis, so nothing told it about the other client.`, moment: second };
  const isLockRead = (/** @type {TraceEvent} */ { text }) => text.split(" ")[1] === write.text.split(" ")[1];
  const cause = commands.slice(0, commands.indexOf(write)).some(isLockRead)
    ? `${client} saw that the lock was free and took it with a second command. Another client took it in between, so checking and taking must be one atomic step.`
    : `${client} overwrote a lock that was already held. Taking a lock must fail if its key exists.`;
  return { cause, moment: write };
}

/**
 * @param {Trace} trace
 * @param {TraceEvent} first The first client's call of the service.
 * @param {TraceEvent} second The call that the lock should have prevented.
 * @param {{ task: string, needed: string, early: string }} words What the lock protects, how long that takes, and
 *   the point before which the holder must not release it.
 * @returns {Diagnosis}
 */
export function explainOverlap(trace, first, second, { task, needed, early }) {
  const held = acquisitionOf(trace, first);
  const taken = acquisitionOf(trace, second);
  const clients = [first.node, second.node];
  if (!held || !taken) return { clients, ...explainIntrusion(trace, taken ? first : second) };
  const loss = trace.between(held, taken).find(({ removed }) => removed?.some((key) => held.created?.includes(key)));
  const blame = (/** @type {string} */ cause) => ({ cause, clients, moment: loss ?? taken });
  if (!loss)
    return blame("Each client locked a different key, so neither kept the other out. They must compete for one key.");
  if (loss.kind === "expiry")
    return blame(
      `The lock expired after ${duration(trace.lifetimeOf(loss))}, while ${task} was still running. ${needed}`,
    );
  if (loss.node === first.node)
    return blame(`${first.node} released the lock before ${early}, and ${second.node} got in through that gap.`);
  if (!trace.commandsOf(loss.node, loss).some(({ created }) => created?.length))
    return blame(`${loss.node} did not get the lock, but deleted it anyway. Only the holder may release a lock.`);
  const previous = trace.commandsOf(loss.node, loss).at(-1);
  const hasChecked = previous && !previous.wrote && previous.text.startsWith("GET ") && previous.at < held.at;
  return blame(
    hasChecked
      ? `${loss.node} checked that the lock was its own, and deleted it with a second command. In between, the lock expired and passed to ${first.node}. Comparing and deleting must be one atomic step.`
      : `The lock of ${loss.node} had expired and passed to ${first.node}, but ${loss.node} deleted it anyway. A release must be able to tell its own lock from another client's, by a value that is unique to each holder.`,
  );
}
