// The server's log, in Redis' format: `4711:M 26 Dec 2026 14:38:05.123 * Ready to accept connections`.
import process from "node:process";

/** Master, replica or sentinel. */
export type Role = "M" | "S" | "X";

export const NOTICE = 2;
export const WARNING = 3;

/** Writes to the log. Levels range from 0 (debug) to 3 (warning). A worker passes its own role. */
export type Say = (text: string, level?: number, role?: Role) => void;

const MONTHS = ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

const padded = (number: number, digits = 2): string => String(number).padStart(digits, "0");

/** Puts the process ID, the role, the local time and the level in front of each line. */
export function stamped(text: string, level: number, role: Role, now = new Date()): string {
  const date = `${padded(now.getDate())} ${MONTHS[now.getMonth()]} ${now.getFullYear()}`;
  const time = [now.getHours(), now.getMinutes(), now.getSeconds()].map((part) => padded(part)).join(":");
  const prefix = `${process.pid}:${role} ${date} ${time}.${padded(now.getMilliseconds(), 3)} ${".-*#"[level]} `;
  return prefix + text.replaceAll("\n", `\n${prefix}`);
}

/**
 * Whether a line belongs to the indented startup summary. Standard output shows it without a prefix, like Redis' logo,
 * because programs wait for lines that start with `  RESP` or `  HTTP`.
 */
export const isSummary = (text: string, level: number | undefined): boolean =>
  level === undefined && text.startsWith("  ");
