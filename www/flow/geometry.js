// @ts-check
// Rectangles, curves and text sizes for pictures that are laid out in CSS pixels.

/** @typedef {{ x: number, y: number }} Point */
/** @typedef {{ x: number, y: number, width: number, height: number }} Rect `x` and `y` are its top left corner. */

const CURVE_SAMPLES = 16;

/** @type {(value: number, min: number, max: number) => number} */
export const clamp = (value, min, max) => Math.min(Math.max(value, min), max);

/** @type {(values: number[]) => number} */
export const sum = (values) => values.reduce((total, value) => total + value, 0);

/** @type {(a: Rect, b: Rect) => boolean} */
export const overlaps = (a, b) =>
  a.x < b.x + b.width && b.x < a.x + a.width && a.y < b.y + b.height && b.y < a.y + a.height;

/** @type {(outer: Rect, inner: Rect) => boolean} */
export const contains = (outer, { x, y, width, height }) =>
  x >= outer.x && y >= outer.y && x + width <= outer.x + outer.width && y + height <= outer.y + outer.height;

/** @type {(center: Point, width: number, height?: number) => Rect} */
export const around = ({ x, y }, width, height = width) => ({ x: x - width / 2, y: y - height / 2, width, height });

/** @typedef {{ size: number, isBold?: boolean, isMono?: boolean }} Font */

/**
 * Estimates a character's width for DejaVu, the widest of the usual system fonts, so that layout needs no browser.
 * @param {string} character
 * @param {Font} font
 */
function characterWidth(character, { size, isBold, isMono }) {
  if (character > "\u2e7f") return 1.3 * size;
  if (isMono) return 0.61 * size;
  const em = isBold ? 1.12 * size : size;
  if (" ijl.,:·'".includes(character)) return 0.33 * em;
  if ("frt()-".includes(character)) return 0.42 * em;
  if ("mwMW…%@".includes(character)) return em;
  return (/[a-z\d]/.test(character) ? 0.64 : 0.78) * em;
}

/** @type {(text: string, font: Font) => number} */
export const textWidth = (text, font) => sum([...text].map((character) => characterWidth(character, font)));

/**
 * Shortens a text until it fits.
 * @param {string} text
 * @param {number} width
 * @param {Font} font
 */
export function fitText(text, width, font) {
  if (textWidth(text, font) <= width) return text;
  let rest = width - characterWidth("…", font);
  const kept = [...text].filter((character) => (rest -= characterWidth(character, font)) >= 0);
  return `${kept.join("").trimEnd()}…`;
}

/**
 * Breaks a text between words. The last line is shortened if the rest does not fit.
 * @param {string} text
 * @param {number} width
 * @param {Font} font
 * @param {number} maxLines
 */
export function wrapText(text, width, font, maxLines) {
  if (textWidth(text, font) <= width) return text ? [text] : [];
  const clauses = text.split(", ");
  if (clauses.length <= maxLines && clauses.every((clause) => textWidth(clause, font) <= width)) return clauses;
  /** @type {string[]} */
  const lines = [];
  for (const word of text.split(" ")) {
    const longer = `${lines.at(-1)} ${word}`;
    const continues = lines.length === maxLines || (lines.length > 0 && textWidth(longer, font) <= width);
    if (continues) lines[lines.length - 1] = longer;
    else lines.push(word);
  }
  return lines.map((line) => fitText(line, width, font));
}

/** @type {(a: Point, b: Point, c: Point, d: Point) => Point[]} Returns points on a cubic Bézier curve. */
export const bezier = (a, b, c, d) =>
  Array.from({ length: CURVE_SAMPLES + 1 }, (_, index) => {
    const t = index / CURVE_SAMPLES;
    const weights = [(1 - t) ** 3, 3 * t * (1 - t) ** 2, 3 * t ** 2 * (1 - t), t ** 3];
    const mix = (/** @type {"x" | "y"} */ axis) => sum([a, b, c, d].map((point, at) => point[axis] * weights[at]));
    return { x: mix("x"), y: mix("y") };
  });

/** @param {Point[]} points */
export function polyline(points) {
  const distances = [0];
  for (const [index, { x, y }] of points.slice(1).entries())
    distances.push(distances[index] + Math.hypot(x - points[index].x, y - points[index].y));
  const length = distances[distances.length - 1];
  return {
    length,
    path: `M${points.map(({ x, y }) => `${x.toFixed(1)} ${y.toFixed(1)}`).join("L")}`,
    /** Returns the point at a distance from the start, and the direction there as a unit vector. */
    at(/** @type {number} */ distance) {
      const along = clamp(distance, 0.001, length);
      const end = distances.findIndex((one) => one >= along);
      const [from, to] = [points[end - 1], points[end]];
      const step = distances[end] - distances[end - 1];
      const [dx, dy] = [(to.x - from.x) / step, (to.y - from.y) / step];
      const rest = along - distances[end - 1];
      return { x: from.x + dx * rest, y: from.y + dy * rest, dx, dy };
    },
  };
}
