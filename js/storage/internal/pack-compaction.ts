// Chooses the packs to rewrite. Only neighbours are merged, so that packs keep disjoint, ascending ranges of keys.
import type { Pack } from "./pack.js";

/** Dead bytes that are tolerated for each live byte. */
const MAX_DEAD_RATIO = 0.3;

/** On average, a pack has at least this share of its capacity. */
const MIN_FILL = 1 / 4;

/** The state of a store after a deletion. */
export interface Situation {
  readonly packs: readonly Pack[];
  /** Maximum live bytes of a rewritten pack. */
  readonly capacity: number;
  readonly liveBytes: number;
  /** Dead bytes outside the pack of the last deletion. */
  readonly deadBytes: number;
  /** A write has failed, so the disk may be full: reclaim space early, with the smallest possible write. */
  readonly isShortOfSpace: boolean;
  isEligible(pack: Pack): boolean;
  canMerge(left: Pack, right: Pack): boolean;
}

const isSparse = (pack: Pack) => pack.deadBytes > MAX_DEAD_RATIO * pack.liveBytes;

/** Returns consecutive packs that should be rewritten as one, or an empty array. */
export function planCompaction(situation: Situation): Pack[] {
  const { packs, capacity, liveBytes, deadBytes, isShortOfSpace } = situation;
  if (isShortOfSpace || deadBytes > MAX_DEAD_RATIO * liveBytes + capacity) {
    const index = sparsest(situation);
    if (index >= 0) return isShortOfSpace ? [packs[index]!] : extend(situation, index, index + 1);
  }
  if (packs.length <= liveBytes / (MIN_FILL * capacity) + 4) return [];
  const index = smallestPair(situation);
  return index < 0 ? [] : extend(situation, index, index + 2);
}

/** Returns the index of the pack that frees the most space for each byte written, or -1. */
function sparsest({ packs, capacity, isEligible }: Situation): number {
  let best = -1;
  let bestRatio = MAX_DEAD_RATIO;
  packs.forEach((pack, index) => {
    const ratio = pack.deadBytes / pack.liveBytes;
    if (ratio > bestRatio && pack.liveBytes <= capacity && isEligible(pack)) [best, bestRatio] = [index, ratio];
  });
  return best;
}

/** Returns the index of the first of the two smallest neighbours that fit in one pack, or -1. */
function smallestPair({ packs, capacity, isEligible, canMerge }: Situation): number {
  let best = -1;
  let bestBytes = capacity + 1;
  for (let index = 0; index + 1 < packs.length; index++) {
    const left = packs[index]!;
    const right = packs[index + 1]!;
    const bytes = left.liveBytes + right.liveBytes;
    if (bytes < bestBytes && isEligible(left) && isEligible(right) && canMerge(left, right)) {
      [best, bestBytes] = [index, bytes];
    }
  }
  return best;
}

/** Adds small and sparse neighbours to a range, as long as it writes at most one full pack and reads at most two. */
function extend({ packs, capacity, isEligible, canMerge }: Situation, start: number, end: number): Pack[] {
  const run = packs.slice(start, end);
  const accepts = (pack: Pack | undefined): pack is Pack =>
    pack !== undefined &&
    isEligible(pack) &&
    (pack.liveBytes < MIN_FILL * capacity || isSparse(pack)) &&
    run.reduce((sum, { liveBytes }) => sum + liveBytes, pack.liveBytes) <= capacity &&
    run.reduce((sum, other) => sum + other.end, pack.end) <= 2 * capacity;
  for (let pack; accepts((pack = packs[start - 1])) && canMerge(pack, run[0]!); start--) run.unshift(pack);
  for (let pack; accepts((pack = packs[end])) && canMerge(run.at(-1)!, pack); end++) run.push(pack);
  return run;
}
