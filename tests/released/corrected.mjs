// What a release did wrong and a later one does right, as the lines in which the tests tell the difference: the one reason for
// which a store of a release may come out otherwise.

/** @type {{ where: string, line: RegExp, why: string }[]} `where` is the name of a part as the tests print it. */
const corrected = ["05911d7", "371eb1d", "d66b8d7", "ac7ca0e9", "7b237e98"].flatMap((release) =>
  [
    /^Hono: vary: \[\s+'current en',\s+'current de',\s+'current fr'\s+\], expected /,
    /^Hono: binary response: \[\s+\[ 0, 255, 10, 13 \],\s+'image\/png',\s+'current',\s+undefined\s+\], expected /,
  ].map((line) => ({
    where: `${release}: cache, Keyv, unstorage, Next.js and Hono entries`,
    line,
    why: "Hono's cache() could store one visitor's response for everyone, so its entries are misses.",
  })),
);

/** The corrections of `where` that no line shows, so that the release's behavior has come back. */
export const reverted = (where, told) => corrected.filter((one) => one.where === where && !told.some((line) => one.line.test(line))).map(({ why }) => `not corrected: ${why}`);

/** The lines that nothing excuses, of what was done `where`. */
export const uncorrected = (where, told) => told.filter((line) => line !== "" && !corrected.some((one) => one.where === where && one.line.test(line)));
