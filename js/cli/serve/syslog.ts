// The system's log, for `syslog-enabled`. It listens on a socket of a kind that neither Node nor Deno has, so that the system's own program
// `logger` passes the lines on: one for each importance, since not every logger reads that from a line.
import { spawn } from "node:child_process";
import type { Writable } from "node:stream";

/** By how important the engine takes a line. */
const SEVERITIES = ["debug", "info", "notice", "warning"];

/** What writes lines into the system's log. `failed` is told once why it does not. */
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
    // Not every logger can be told the process, and all take it in this form.
    const child = spawn("logger", ["-t", `${ident}[${process.pid}]`, "-p", `${facility}.${severity}`], {
      stdio: ["pipe", "ignore", "ignore"],
    });
    child.on("error", (error: NodeJS.ErrnoException) => lose(error.code === "ENOENT" ? "is missing" : error.message));
    child.on("exit", (code, signal) => lose(`exited with ${signal ?? code}`));
    child.stdin.on("error", () => {});
    // Deno has nothing to let go of where there is no such program.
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
