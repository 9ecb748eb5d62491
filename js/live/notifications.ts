// Reports changed keys where CLIENT TRACKING is unavailable, as for users without the permission.
// Keyspace notifications cover neither flushes nor imports, so those are found by polling counters in INFO.
import { literally } from "../cache/below.js";
import type { TrackingEvents } from "../client/tracking.js";
import { ClosedError, ReplyError } from "../errors/index.js";
import { warnOnce } from "../errors/options.js";
import { SWEEPS } from "../generated/reads.js";
import type { AsyncClient } from "../index.js";
import { timer } from "../timing/timers.js";

const POLL_INTERVAL_MS = 1_000;

const SETTING = "notify-keyspace-events";

export interface NotificationEvents extends TrackingEvents {
  /** Keys may have changed without a notification, but the database was not flushed. */
  written(): void;
}

interface Counters {
  flushes: string;
  writes: string;
}

/** Like `track()`. It enables keyspace notifications if they are off. */
export function notify(client: AsyncClient, prefixes: readonly string[], events: NotificationEvents): () => void {
  const stopped = new AbortController();
  const { signal } = stopped;
  let counters: Counters | undefined;
  let cancelPoll = () => {};
  signal.addEventListener("abort", () => cancelPoll());

  async function poll(): Promise<void> {
    const current = await readCounters(client).catch(warnIfRefused);
    if (signal.aborted) return;
    if (current && counters && current.flushes !== counters.flushes) events.reset();
    else if (current && counters && current.writes !== counters.writes) events.written();
    counters = current ?? counters;
    cancelPoll = timer(() => void poll(), POLL_INTERVAL_MS, true);
  }

  async function listen(): Promise<never> {
    await Promise.all([enable(client).catch(warnIfRefused), poll()]);
    // The selected database may change, so all are included.
    const patterns = (prefixes.length > 0 ? prefixes : [""]).map((prefix) => `__keyspace@*__:${literally(prefix)}*`);
    const subscription = await client.psubscribe(
      patterns,
      ({ channel }) => signal.aborted || events.changed(channel.slice(channel.indexOf(":") + 1)),
      { signal, onSubscribe: () => signal.aborted || events.reset() },
    );
    await subscription.done;
    throw new ClosedError("this client");
  }

  listen().catch((error: unknown) => {
    if (signal.aborted) return;
    stopped.abort();
    events.ended(error);
  });
  return () => stopped.abort();
}

async function enable(client: AsyncClient): Promise<void> {
  const classes = (await client.configGet(SETTING))[SETTING] ?? "";
  if (!classes.includes("K") || !classes.includes("A")) await client.call("CONFIG", "SET", SETTING, `${classes}KA`);
}

async function readCounters(client: AsyncClient): Promise<Counters> {
  const info = String(await client.call("INFO", "commandstats", "persistence"));
  const find = (pattern: string) => String(info.match(new RegExp(`^${pattern}\\d+`, "gm"))?.sort());
  return {
    flushes: find(`cmdstat_(?:${SWEEPS.replaceAll(" ", "|")}):calls=`),
    writes: find("rdb_changes_since_last_save:"),
  };
}

/** A lost connection is handled by the subscription. */
function warnIfRefused(error: unknown): undefined {
  if (error instanceof ReplyError) warnOnce(`live values may miss changes: ${error.message}`);
}
