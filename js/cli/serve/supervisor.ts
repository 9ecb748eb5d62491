// Implements `supervised` and `daemonize`.
import { spawn } from "node:child_process";

/** Resolves the `supervised` parameter. `auto` detects the supervisor from the environment. */
export function supervisor(parameter: string): "systemd" | "upstart" | "no" {
  const { NOTIFY_SOCKET, UPSTART_JOB } = process.env;
  if (parameter !== "auto") return parameter as "systemd" | "upstart" | "no";
  return UPSTART_JOB ? "upstart" : NOTIFY_SOCKET ? "systemd" : "no";
}

/**
 * Notifies the supervisor that the server is ready. systemd listens on a Unix datagram socket, which neither Node nor
 * Deno supports, so this runs `systemd-notify`.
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

/** The environment variable that marks the background process. */
const MARK = "CACHELET_IN_BACKGROUND";

/** Starts a detached copy of this process. Returns false if this process is that copy. */
export function goIntoBackground(): boolean {
  if (process.env[MARK]) return false;
  const runtime = "Deno" in globalThis ? ["run", "-A"] : process.execArgv;
  const env = { ...process.env, [MARK]: "1" };
  spawn(process.execPath, [...runtime, ...process.argv.slice(1)], { detached: true, stdio: "ignore", env }).unref();
  return true;
}
