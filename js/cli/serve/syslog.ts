// Implements `syslog-enabled`. syslog listens on a Unix datagram socket, which neither Node nor Deno supports, so lines
// are piped to `logger`. Each severity has its own process, because not every `logger` can read it from a line.
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";

/** Indexed by the engine's log level. */
const SEVERITIES = ["debug", "info", "notice", "warning"];

/** Returns a function that writes a line to syslog. `failed` is called once if that stops working. */
export function systemLog(
  ident: string,
  facility: string,
  failed: (why: string) => void,
): (text: string, level: number) => void {
  const loggers = new Map<string, Writable>();
  let isLost = false;
  const lose = (why: string) => {
    if (!isLost) failed(`cannot write to syslog: logger ${why}`);
    isLost = true;
  };
  const start = (severity: string): Writable => {
    // Not every `logger` has an option for the PID, but all accept it in the tag.
    const child = spawn("logger", ["-t", `${ident}[${process.pid}]`, "-p", `${facility}.${severity}`], {
      stdio: ["pipe", "ignore", "ignore"],
    });
    child.on("error", (error: NodeJS.ErrnoException) => lose(error.code === "ENOENT" ? "is missing" : error.message));
    child.on("exit", (code, signal) => lose(`exited with ${signal ?? code}`));
    child.stdin.on("error", () => {});
    // In Deno, unref() works only on a process that has started.
    child.on("spawn", () => child.unref());
    return child.stdin;
  };
  return (text, level) => {
    if (isLost) return;
    const severity = SEVERITIES[level]!;
    const logger = loggers.get(severity) ?? start(severity);
    loggers.set(severity, logger);
    logger.write(`${text}\n`);
  };
}
