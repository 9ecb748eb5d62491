// Inspects processes with `ps`, using only options that Linux and macOS share.
import { spawnSync } from "node:child_process";
import { basename } from "node:path";

function ps(...args) {
  const { error, stdout } = spawnSync("ps", args, { encoding: "utf8" });
  if (error) throw new Error("This test needs `ps` (Debian: apt-get install procps)", { cause: error });
  return stdout.trim();
}

/** One column for a process, or "" if it does not exist. */
const column = (pid, name) => ps("-o", `${name}=`, "-p", String(pid));

/** Distinguishes a process from a later one that reuses its ID. */
export const startTime = (pid) => column(pid, "lstart");

export const isRunning = (pid) => /^[^ZX]/.test(column(pid, "stat"));

export const isZombie = (pid) => column(pid, "stat").startsWith("Z");

export function residentBytes(pid) {
  const kilobytes = Number(column(pid, "rss"));
  if (!kilobytes) throw new Error(`Process ${pid} is not running`);
  return kilobytes * 1024;
}

/** The IDs of the workerd processes that this process started. Miniflare does not expose them. */
export function workerdChildren() {
  const rows = ps("-A", "-ww", "-o", "pid=", "-o", "ppid=", "-o", "comm=").matchAll(/^ *(\d+) +(\d+) +(.*)$/gm);
  return [...rows]
    .filter(([, , parent, command]) => Number(parent) === process.pid && basename(command) === "workerd")
    .map(([, pid]) => Number(pid));
}
