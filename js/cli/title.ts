// The process title, which every user of the machine can read with `ps`. It must not show passwords or tokens.
import { closeSync, openSync, readFileSync, writeSync } from "node:fs";
import process from "node:process";

/** Replaces the command line that `ps` shows. Returns false where the runtime does not allow it. */
export function setTitle(title: string): boolean {
  // There, the title is that of the console window.
  if (process.platform === "win32") return false;
  if ("Deno" in globalThis) return overwriteArguments(title);
  process.title = title;
  return true;
}

declare const Deno: { permissions: { querySync(permission: { name: string }): { state: string } } };

/** Deno's `process.title` is only a variable. On Linux, a process can overwrite its own arguments through /proc. */
function overwriteArguments(title: string): boolean {
  // Deno guards /proc with all permissions, and would prompt for them.
  const permissions = ["read", "write", "net", "env", "sys", "run", "ffi"];
  if (permissions.some((name) => Deno.permissions.querySync({ name }).state !== "granted")) return false;
  try {
    const stat = readFileSync("/proc/self/stat", "utf8");
    // Fields 48 and 49 are the addresses of the arguments. Field 2, the name, can contain spaces.
    const [start = 0, end = 0] = stat
      .slice(stat.lastIndexOf(")") + 2)
      .split(" ")
      .slice(45, 47)
      .map(Number);
    const bytes = new Uint8Array(end - start);
    // Deno may read its arguments again from their old offsets, and panics on invalid UTF-8.
    new TextEncoder().encodeInto(title.replace(/[^ -~]/g, "?"), bytes.subarray(0, -1));
    const memory = openSync("/proc/self/mem", "r+");
    try {
      writeSync(memory, bytes, 0, bytes.length, start);
    } finally {
      closeSync(memory);
    }
    return readFileSync("/proc/self/cmdline").equals(bytes);
  } catch {
    return false;
  }
}
