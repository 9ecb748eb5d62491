// What a supervisor is told of a server (`supervised`), and how a server goes into the background (`daemonize`).
import { spawn } from "node:child_process";

/** Who looks after the server; found out where `supervised` is `auto`. */
export function supervisor(parameter: string): "systemd" | "upstart" | "no" {
  const { NOTIFY_SOCKET, UPSTART_JOB } = process.env;
  if (parameter !== "auto") return parameter as "systemd" | "upstart" | "no";
  return UPSTART_JOB ? "upstart" : NOTIFY_SOCKET ? "systemd" : "no";
}

/**
 * Tells the supervisor that the server serves. systemd listens on a socket of a kind that neither Node nor Deno has, so that its own
 * program `systemd-notify` tells it.
 */
export function tellReady(who: "systemd" | "upstart" | "no", say: (text: string) => void): void {
  if (who === "upstart") process.kill(process.pid, "SIGSTOP");
  if (who !== "systemd") return;
  if (!process.env["NOTIFY_SOCKET"]) {
    say("systemd supervision requested, but NOTIFY_SOCKET not found");
    return;
  }
  const failed = (why: string) => say(`cannot notify systemd that the server is ready: systemd-notify ${why}`);
  const program = spawn("systemd-notify", ["--ready", "--status=Ready to accept connections"], { stdio: "ignore" });
  program.on("error", (error: NodeJS.ErrnoException) => failed(error.code === "ENOENT" ? "is missing" : error.message));
  program.on("exit", (code) => code && failed(`exited with ${code}`));
}

/** Says to the program that it is the one in the background. */
const MARK = "CACHELET_IN_BACKGROUND";

/** Starts this program once more, without a terminal; false where this one is it already. */
export function goIntoBackground(): boolean {
  if (process.env[MARK]) return false;
  const runtime = "Deno" in globalThis ? ["run", "-A"] : process.execArgv;
  const env = { ...process.env, [MARK]: "1" };
  spawn(process.execPath, [...runtime, ...process.argv.slice(1)], { detached: true, stdio: "ignore", env }).unref();
  return true;
}
