// The I/O of a sentinel: saving its state in the configuration file, and running notification and reconfiguration
// scripts.
import { type ChildProcess, spawn } from "node:child_process";
import { accessSync, constants as access, readFileSync } from "node:fs";
import { constants } from "node:os";
import { encode } from "../../resp/text.js";
import { doublingDelay } from "../../timing/backoff.js";
import { textOf } from "../input.js";
import { UsageError } from "../options.js";
import { quote } from "../../resp/print.js";
import { replaceFile } from "../../server/replace-file.js";

/** Limits on running scripts, on queued scripts, and on the retries of one script. */
const MAX_RUNNING = 16;
const MAX_QUEUED = 256;
const MAX_RETRIES = 10;

type Files = (what: string, text: Uint8Array) => Uint8Array | string | undefined;

/** Logs a Sentinel event, and publishes it to clients unless the level is 0. */
type TellEvent = (level: number, name: string, text: string) => void;

const decoder = new TextDecoder();

/** Returns a handler for the engine's Sentinel requests. It passes all other requests to `others`. */
export function sentinelFiles(config: string, say: (text: string) => void, tell: TellEvent, others: Files): Files {
  const scripts = new Scripts(tell);
  return (what, text) => {
    switch (what) {
      case "sentinel save":
        try {
          const lines = decoder
            .decode(text)
            .split("\n")
            .map((line) => line.split("\0"));
          replaceFile(config, encode(merged(decoder.decode(textOf(readFileSync(config))), lines)));
          return new Uint8Array();
        } catch (error) {
          return (error as Error).message;
        }
      case "sentinel script":
        const [timeout, retry, ...words] = decoder.decode(text).split("\0");
        // The engine is waiting for this call to return, so the script's events must be reported to it later.
        queueMicrotask(() =>
          scripts.add({ words, timeout: Number(timeout), retry: Number(retry), retries: 0, at: Date.now() }),
        );
        return new Uint8Array();
      case "sentinel scripts":
        return encode(scripts.list());
      case "sentinel crash":
        say("crashing as requested by SENTINEL SIMULATE-FAILURE");
        process.exit(99);
    }
    return others(what, text);
  };
}

/** Throws unless the configuration file is writable and the scripts that it names are executable. */
export function checkConfig(path: string): void {
  if (path === "")
    throw new UsageError("Sentinel requires a configuration file: cachelet serve sentinel.conf --sentinel");
  try {
    accessSync(path, access.R_OK | access.W_OK);
  } catch (error) {
    throw new UsageError(
      `Sentinel requires a writable configuration file to save its state: ${(error as Error).message}`,
    );
  }
  for (const line of decoder.decode(textOf(readFileSync(path))).split("\n")) {
    const [option = "", , script = ""] = wordsOf(line) ?? [];
    if (!/^(?:notification|client-reconfig)-script$/i.test(option)) continue;
    try {
      accessSync(script.replace(/^"(.*)"$/, "$1"), access.X_OK);
    } catch {
      throw new UsageError(`${line}\n  the script does not exist or is not executable`);
    }
  }
}

/** Identifies the setting on a line: the option, and the master's name if it has one. */
function subject([option = "", name, ...values]: readonly string[]): string {
  const word = option.toLowerCase().replace("known-slave", "known-replica");
  return values.length > 0 ? `${word} ${name}` : word;
}

const quoted = (word: string) => (/^[^\s"'\\\p{C}]+$/u.test(word) ? word : quote(encode(word)));

/** The words after `sentinel`, or undefined for any other kind of line. */
function wordsOf(line: string): string[] | undefined {
  const words = line.match(/"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*'|[^\s"']+/g) ?? [];
  return words[0]?.toLowerCase() === "sentinel" ? words.slice(1) : undefined;
}

/**
 * Replaces the `sentinel` lines of a configuration with `lines`. Existing settings keep their position, and new ones
 * are appended.
 */
export function merged(text: string, lines: readonly string[][]): string {
  const own = new Map<string, string[]>();
  for (const words of lines) {
    const shown = words.map(quoted);
    const about = subject(shown);
    own.set(about, [...(own.get(about) ?? []), `sentinel ${shown.join(" ")}`]);
  }
  const kept = text
    .replace(/\n+$/, "")
    .split("\n")
    .flatMap((line) => {
      const words = wordsOf(line);
      if (!words) return [line];
      const about = subject(words);
      const found = own.get(about) ?? [];
      own.delete(about);
      return found;
    });
  return `${[...kept, ...[...own.values()].flat()].join("\n")}\n`;
}

/** A queued or running script. `words` are its path and arguments. */
interface Script {
  words: string[];
  /** The time limit of a run. `retry` is the delay before the first retry. Both are in milliseconds. */
  timeout: number;
  retry: number;
  retries: number;
  /** When it started, or is scheduled to start. */
  at: number;
  child?: ChildProcess;
}

/** The script queue. A script that exits with code 1 or is killed by a signal is retried with exponential backoff. */
class Scripts {
  #all: Script[] = [];

  constructor(readonly tell: TellEvent) {}

  add(script: Script): void {
    if (this.#all.length >= MAX_QUEUED) {
      const oldest = this.#all.findIndex(({ child }) => !child);
      this.#all.splice(Math.max(oldest, 0), 1);
    }
    this.#all.push(script);
    this.#run();
  }

  /**
   * Returns one line per script, separated by tabs: state, PID, milliseconds since or until its start, retries, and
   * words.
   */
  list(): string {
    const plain = (word: string) => word.replace(/[\t\n]/g, " ");
    const line = ({ words, retries, at, child }: Script) =>
      [
        child ? "running" : "scheduled",
        child?.pid ?? 0,
        Math.max(child ? Date.now() - at : at - Date.now(), 0),
        retries,
        ...words.map(plain),
      ].join("\t");
    return this.#all.map(line).join("\n");
  }

  #run(): void {
    for (const script of this.#all) {
      if (this.#all.filter(({ child }) => child).length >= MAX_RUNNING) return;
      if (!script.child && script.at <= Date.now()) this.#start(script);
    }
  }

  #start(script: Script): void {
    const [path = "", ...args] = script.words;
    const child = spawn(path, args, { stdio: "ignore" });
    script.child = child;
    script.at = Date.now();
    // A script that could not be started has no PID. It is reported with exit code 2, as in Redis.
    const pid = child.pid ?? 0;
    this.tell(0, "+script-child", `${pid}`);
    const late = setTimeout(() => {
      this.tell(3, "-script-timeout", `${path} ${pid}`);
      child.kill("SIGKILL");
    }, script.timeout);
    let isOver = false;
    const end = (code: number, signal: number) => {
      if (isOver) return;
      isOver = true;
      clearTimeout(late);
      delete script.child;
      this.tell(0, "-script-child", `${pid} ${code} ${signal}`);
      if ((code === 1 || signal > 0) && script.retries < MAX_RETRIES) {
        const delay = doublingDelay(script.retries++, script.retry);
        script.at = Date.now() + delay;
        setTimeout(() => {
          // A timer can fire before the clock reaches its time, and no other timer would start the script.
          script.at = Math.min(script.at, Date.now());
          this.#run();
        }, delay).unref();
      } else {
        this.#all = this.#all.filter((other) => other !== script);
        if (code !== 0 || signal > 0) this.tell(3, "-script-error", `${path} ${signal} ${code}`);
      }
      this.#run();
    };
    child.on("error", () => end(2, 0));
    child.on("exit", (code, signal) => end(code ?? 0, signal ? constants.signals[signal] : 0));
  }
}
