// How a server that was started from the command line ends: by a signal, by SHUTDOWN, or because its engine is gone.
import type { Cachelet } from "../../client/client.js";
import type { Instance } from "../../database/instance.js";
import { type Say, WARNING } from "./log.js";

/** Ends the process with an exit code; why is said first. */
export type End = (why: string, code: number) => Promise<void>;

/** Is told that the process is asked to end, and a line for the log. */
export type Signalled = (signal: "SIGINT" | "SIGTERM", why: string) => void;

/** Listens to the process' signals. Only one thread may: whoever hears of a signal twice ends at once, unsaved. */
export function onSignals(signalled: Signalled): void {
  process.on("SIGINT", () => signalled("SIGINT", "stopping: interrupted"));
  process.on("SIGTERM", () => signalled("SIGTERM", "stopping: termination requested"));
  withNpx(() => signalled("SIGTERM", "stopping: npx was terminated"));
}

/** What an end needs. */
export interface Ending {
  db: Cachelet;
  say: Say;
  explain(error: unknown): string;
  /** Closes what listens. */
  close(): Promise<void>;
  /** Takes away what tells of the process. */
  forget(): void;
  /** Told when the end was called off. */
  stays?(): void;
  /** How it hears of signals. */
  signals: typeof onSignals;
}

/** Between two looks at replicas that lag behind, in milliseconds. */
const LOOK = 20;

/** Has signals and SHUTDOWN end the process; answers what else may end it. */
export function arrangeEnd({ db, say, explain, close, forget, stays, signals }: Ending): End {
  const { instance } = db;
  let isEnding = false;
  /** What cannot be written ends no server, as in Redis: clients are served until then. */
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
    if (isEnding) process.exit(code || 1); // Asked twice: at once.
    isEnding = true;
    say(why);
    if (!instance.closed && !(await isReady())) {
      isEnding = false;
      instance.arrange();
      stays?.();
      return;
    }
    await close();
    await db.close().catch((error: unknown) => {
      say(`could not persist all writes: ${explain(error)}`, WARNING);
      code ||= 1;
    });
    forget();
    say("Cachelet is now ready to exit, bye bye...");
    process.exit(code);
  };
  // Before anybody can connect. Said again and again until it is done or called off.
  instance.onShutdown = () => {
    if (!isEnding) void end("stopping: a client sent SHUTDOWN", 0);
  };
  signals((signal, why) => {
    if (!isEnding && !instance.closed)
      instance.door.rarely((engine) => engine.end_as(`shutdown-on-${signal.toLowerCase()}`));
    void end(why, 0);
  });
  return end;
}

/** Waits for replicas that lag behind, as long as `shutdown-timeout` says; false when the end is called off meanwhile. */
async function mayEnd(instance: Instance): Promise<boolean> {
  for (;;) {
    let may: boolean | undefined;
    instance.work(() => (may = instance.door.rarely((engine) => engine.may_end(instance.door.now()))));
    if (may !== false || instance.closed) return may ?? instance.closed;
    await new Promise((go) => setTimeout(go, LOOK));
    if (!instance.closed) instance.tick();
  }
}

/** Who signals a server that npx started reaches npx, which ends without a word to it: that shows by the parent that is gone. */
function withNpx(end: () => void): void {
  const { npm_lifecycle_event: event, npm_lifecycle_script: script } = process.env;
  if (event !== "npx" || !script?.includes("cachelet")) return;
  const parent = process.ppid;
  const looking = setInterval(() => {
    if (process.ppid === parent) return;
    clearInterval(looking);
    end();
  }, 500);
  looking.unref();
}
