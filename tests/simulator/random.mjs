// The distributions that plans draw from.
import { Chance } from "../js/oracle/generate.mjs";

export class Random extends Chance {
  /** From 0 to 1, exclusive. */
  fraction() {
    return this.next() / 2 ** 32;
  }

  /** An integer from `low` to `high`, with the same probability for each order of magnitude. */
  logUniform(low, high) {
    return Math.floor(low * (Math.max(high + 1, low) / low) ** this.fraction());
  }

  shuffled(items) {
    const result = [...items];
    for (let index = result.length - 1; index > 0; index--) {
      const other = this.below(index + 1);
      [result[index], result[other]] = [result[other], result[index]];
    }
    return result;
  }

  /** Picks a key of `weights`, in proportion to its value. */
  weighted(weights) {
    const entries = Object.entries(weights);
    let rest = this.fraction() * entries.reduce((sum, [, weight]) => sum + weight, 0);
    return entries.find(([, weight]) => (rest -= weight) < 0)[0];
  }
}
