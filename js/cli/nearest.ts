// Suggests the closest known name for a misspelled word.

/** The edit distance: the number of insertions, deletions, substitutions and swaps of adjacent letters. */
function distance(a: string, b: string): number {
  let before: number[] = [];
  let last = Array.from({ length: b.length + 1 }, (_, at) => at);
  for (let i = 1; i <= a.length; i++) {
    const row = [i];
    for (let j = 1; j <= b.length; j++) {
      const same = a[i - 1] === b[j - 1];
      row[j] = Math.min(last[j]! + 1, row[j - 1]! + 1, last[j - 1]! + (same ? 0 : 1));
      if (i > 1 && j > 1 && a[i - 1] === b[j - 2] && a[i - 2] === b[j - 1])
        row[j] = Math.min(row[j]!, before[j - 2]! + 1);
    }
    [before, last] = [last, row];
  }
  return last[b.length]!;
}

/** Returns `; did you mean X?` if one of `names` is close enough, and otherwise "". `shown` formats the name. */
export function meant(word: string, names: Iterable<string>, shown = (name: string) => name): string {
  let best = "";
  let least = Math.min(3, Math.ceil(word.length / 3)) + 1;
  for (const name of names) {
    const far = distance(word.toLowerCase(), name);
    if (far < least) [best, least] = [name, far];
  }
  return best && `; did you mean ${shown(best)}?`;
}
