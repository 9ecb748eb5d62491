// @ts-check
// Formats the dashboard's figures.

const BYTE_UNITS = ["B", "KB", "MB", "GB", "TB"];

/** @param {number} count */
export const number = (count) => count.toLocaleString("en");

/** @param {number} value */
export const rounded = (value) => value.toLocaleString("en", { maximumFractionDigits: value < 100 ? 1 : 0 });

/** @param {number} ratio */
export const percent = (ratio) => `${rounded(ratio * 100)}%`;

/** @param {number} bytes */
export function byteSize(bytes) {
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), BYTE_UNITS.length - 1);
  return `${rounded(bytes / 1024 ** power)} ${BYTE_UNITS[power]}`;
}
