// @ts-check
// Deliberate leaks of four bytes per operation, which the harness must detect.

const LENGTH = { short: 2_000, long: 2_000 };

/** @type {Record<string, import("./node.mjs").Workload>} */
export const leaks = {
  "leak-engine": {
    ...LENGTH,
    profiles: ["node"],
    expectedLeak: "engine",
    start:
      ({ db }) =>
      () =>
        db.append("leak", "1234"),
  },
  "leak-store": {
    ...LENGTH,
    profiles: ["worker"],
    expectedLeak: "store",
    // Scrambled, so that snapshots cannot compress it.
    start:
      ({ db }) =>
      (index) =>
        db.append("leak", new Uint8Array(Int32Array.of(Math.imul(index, 0x9e3779b1)).buffer)),
  },
  "leak-heap": {
    short: 4_000,
    long: 200_000,
    profiles: ["node"],
    expectedLeak: "heap",
    start({ db }) {
      const doubles = [];
      return (index) => index % 2 && doubles.push(Number(db.incr("counter")) + 0.5);
    },
  },
};
