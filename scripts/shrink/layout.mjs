// @ts-check
// Orders the functions so that similar code falls within gzip's window of 32 KB.
import { encodeBody } from "./module.mjs";

/** @typedef {import("./module.mjs").Module} Module */

/** Functions are compared by their substrings of this length. */
const GRAM_BYTES = 6;
/** A substring that occurs in more functions than this is always within reach. */
const MAX_OCCURRENCES = 150;
/** The value of a match falls to 1/e at this distance. */
const DECAY_BYTES = 12_000;

/**
 * Orders the functions greedily: the next is the one that has the most substrings in the recent output, for its size.
 * Rare substrings count for more.
 * @param {Module} module
 */
export function orderBySimilarity(module) {
  /** @type {Map<number, { users: number[], lastSeen: number }>} */
  const known = new Map();
  const bodies = module.functions.map(encodeBody);
  const grams = bodies.map((body, user) => {
    const own = [];
    for (let at = 0; at + GRAM_BYTES <= body.length; at++) {
      const key = body.readUIntLE(at, GRAM_BYTES);
      let gram = known.get(key);
      if (!gram) known.set(key, (gram = { users: [], lastSeen: -Infinity }));
      if (gram.users.at(-1) === user) continue;
      gram.users.push(user);
      own.push(gram);
    }
    return own;
  });
  const weight = (/** @type {{ users: number[] }} */ { users }) => 1 / Math.sqrt(users.length);
  // Dividing by the whole size would favor tiny functions, which leaves the large ones far from their matches.
  const totals = grams.map((own) => own.reduce((sum, gram) => sum + weight(gram), 10) ** 0.6);
  const scores = new Float64Array(bodies.length);
  const left = bodies.map((_, at) => at);
  const ordered = [];
  for (let position = 0; left.length > 0;) {
    let best = 0;
    for (let at = 1; at < left.length; at++) if (scores[left[at]] > scores[left[best]]) best = at;
    const [next] = left.splice(best, 1);
    ordered.push(module.functions[next]);
    position += bodies[next].length;
    const decay = Math.exp(-bodies[next].length / DECAY_BYTES);
    for (const other of left) scores[other] *= decay;
    for (const gram of grams[next]) {
      if (gram.users.length > MAX_OCCURRENCES) continue;
      const gain = weight(gram) * (1 - Math.exp((gram.lastSeen - position) / DECAY_BYTES));
      gram.lastSeen = position;
      for (const user of gram.users) scores[user] += gain / totals[user];
    }
  }
  module.functions = ordered;
}
