// What a release did wrong and a later one does right, as the lines in which the tests tell the difference: the one reason for
// which a program or a store of a release may come out otherwise.

/** @type {{ where: string, line: RegExp, why: string }[]} `where` is the name of a part as the tests print it. */
const corrected = [
  {
    where: "05911d7: an IndexedDB store that is deleted while open",
    line: /^the key written before the deletion is missing$/,
    why: 'The release restored data that the user had deleted, such as a token after signing out. `ifDeleted: "restore"` still does.',
  },
  ...["05911d7", "371eb1d"].map((release) => ({
    where: `${release}: declarations for node`,
    line: /^types\.ts\(\d+,8\): error TS2344: Type '"functionDump"' does not satisfy the constraint 'never'\.$/,
    why: "functionDump() decoded its binary reply as text, which could not be restored. It returns bytes, as dump() does.",
  })),
  {
    where: "ac7ca0e9: libraries and frameworks",
    // The two results must be equal apart from the added parameters.
    line: /^(?:allowed|refused|another key): (.*;r=1;t=60);a=1;w=60(.*), where the release had \1\2$/,
    why: "The RateLimit header lacked the parameter `a`, which the IETF's draft 12 requires. `r` and `t` are unchanged.",
  },
];

/** The corrections of `where` that no line shows, so that the release's behavior has come back. */
export const reverted = (where, told) => corrected.filter((one) => one.where === where && !told.some((line) => one.line.test(line))).map(({ why }) => `not corrected: ${why}`);

/** The lines that nothing excuses, of what was done `where`. */
export const uncorrected = (where, told) => told.filter((line) => line !== "" && !corrected.some((one) => one.where === where && one.line.test(line)));
