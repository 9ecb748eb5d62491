// What a release did wrong and a later one does right, as the lines in which the tests tell the difference: the one reason for
// which a store of a release may come out otherwise.

/** @type {{ where: string, line: RegExp, why: string }[]} `where` is the name of a part as the tests print it. */
const corrected = [];

/** The corrections of `where` that no line shows, so that the release's behavior has come back. */
export const reverted = (where, told) => corrected.filter((one) => one.where === where && !told.some((line) => one.line.test(line))).map(({ why }) => `not corrected: ${why}`);

/** The lines that nothing excuses, of what was done `where`. */
export const uncorrected = (where, told) => told.filter((line) => line !== "" && !corrected.some((one) => one.where === where && one.line.test(line)));
