// Shuts down a server that was started from the command line: on a signal, on SHUTDOWN, or when its engine crashes.
import { setImmediate, setTimeout } from "node:timers";
import type { Cachelet } from "../../client/client.js";
import type { Instance } from "../../database/instance.js";
import { sleep } from "../../timing/timers.js";
import { type Say, WARNING } from "./log.js";

/** Logs the reason, shuts down, and exits the process with `code`. */
export type End = (why: string, code: number) => Promise<void>;

/**
 * Receives a request to shut down, with a line for the log. `insists` means that it deliberately repeats an earlier one,
 * so that a shutdown in progress exits at once, without saving.
 */
export type Signalled = (signal: "SIGINT" | "SIGTERM", why: string, insists: boolean) => void;

/** Ctrl-C reaches the whole process group, and npm also forwards it. Signals within this time are one request. */
const DUPLICATE_SIGNAL_MS = 1000;

/** Listens for the process's signals. Only one thread may do so. */
export function onSignals(signalled: Signalled): void {
  let state: "none" | "recent" | "earlier" = "none";
  const listen = (signal: "SIGINT" | "SIGTERM", why: string) =>
    process.on(signal, () => {
      const insists = state === "earlier";
      // Saving can block the event loop. An immediate runs after any duplicate that has waited meanwhile.
      if (state !== "recent") setTimeout(() => setImmediate(() => (state = "earlier")), DUPLICATE_SIGNAL_MS).unref();
      state = "recent";
      signalled(signal, why, insists);
    });
  listen("SIGINT", "stopping: interrupted");
  listen("SIGTERM", "stopping: termination requested");
  onNpxExit(() => signalled("SIGTERM", "stopping: npx was terminated", false));
}

/** The parts of a server that a shutdown uses. */
export interface Ending {
  db: Cachelet;
  say: Say;
  explain(error: unknown): string;
  /** Closes the listeners. */
  close(): Promise<void>;
  /** Removes the PID file. */
  removePidFile(): void;
  /** Called when a shutdown is aborted, and the server keeps running. */
  onAborted?(): void;
  /** Registers the signal handler. */
  signals: typeof onSignals;
}

/** How often a shutdown checks whether the replicas have caught up. */
const POLL_INTERVAL_MS = 20;

/** Installs the handlers for signals and SHUTDOWN. Returns a function that shuts down for any other reason. */
export function setUpShutdown({ db, say, explain, close, removePidFile, onAborted, signals }: Ending): End {
  const { instance } = db;
  let isEnding = false;
  /**
   * Waits for replicas and the store, while clients are still served. As in Redis, a failure to save aborts the
   * shutdown.
   */
  const isReady = async (): Promise<boolean> => {
    if (!(await mayEnd(instance))) {
      say("shutdown aborted");
      return false;
    }
    try {
      await instance.persistence?.settle();
    } catch (error) {
      say(`could not persist all writes: ${explain(error)}`, WARNING);
      if (!instance.closed && instance.door.rarely((engine) => engine.refuse_shutdown())) {
        instance.drain();
        say(
          "the server is still running. To exit anyway, use SHUTDOWN FORCE, or SHUTDOWN NOSAVE if appendonly is off",
          WARNING,
        );
        return false;
      }
    }
    return true;
  };
  const end: End = async (why, code) => {
    if (isEnding) process.exit(code || 1); // A second request exits at once.
    isEnding = true;
    say(why);
    if (!instance.closed && !(await isReady())) {
      isEnding = false;
      instance.arrange();
      onAborted?.();
      return;
    }
    await close();
    await db.close().catch((error: unknown) => {
      say(`could not persist all writes: ${explain(error)}`, WARNING);
      code ||= 1;
    });
    removePidFile();
    say("Cachelet is now ready to exit, bye bye...");
    process.exit(code);
  };
  // This is set before any client can connect. It is called repeatedly until the shutdown completes or is aborted.
  instance.onShutdown = () => {
    if (!isEnding) void end("stopping: a client sent SHUTDOWN", 0);
  };
  signals((signal, why, insists) => {
    if (isEnding && !insists) return;
    if (!isEnding && !instance.closed)
      instance.door.rarely((engine) => engine.end_as(`shutdown-on-${signal.toLowerCase()}`));
    void end(why, 0);
  });
  return end;
}

/** Waits up to `shutdown-timeout` for lagging replicas. Returns false if the shutdown is aborted meanwhile. */
async function mayEnd(instance: Instance): Promise<boolean> {
  for (;;) {
    let may: boolean | undefined;
    instance.work(() => (may = instance.door.rarely((engine) => engine.may_end(instance.door.now()))));
    if (may !== false || instance.closed) return may ?? instance.closed;
    await sleep(POLL_INTERVAL_MS);
    if (!instance.closed) instance.tick();
  }
}

/**
 * npx exits on a signal without forwarding it. So a server that npx started calls `end` when its parent process
 * changes.
 */
function onNpxExit(end: () => void): void {
  const { npm_lifecycle_event: event, npm_lifecycle_script: script } = process.env;
  if (event !== "npx" || !script?.includes("cachelet")) return;
  const parent = process.ppid;
  const polling = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(polling);
    end();
  }, 500);
  polling.unref();
}
