// The intentional differences from RedisJSON 2.8.3. docs/json.md lists them for users.
//
// Each has a reason and a test. A test gets the command, the outcome on both sides (reply, events and documents), and
// `before`: the documents before the command, and the JSON text of the values that its paths matched.

const isError = ({ reply }) => reply.type === "-";
const isUnchanged = ({ documents, events }, before) => documents === before.documents && events === "";
const hasSameEffects = (ours, theirs) => ours.documents === theirs.documents && ours.events === theirs.events;
const ascii = ({ reply }) => reply.text.replace(/[^ -~]/g, "");

export const DIFFERENCES = {
  "an invalid path is always an error, with its own message": ({ ours, before }) =>
    ours.reply.text.startsWith("-ERR invalid JSON path") && isUnchanged(ours, before) && before.hasInvalidPath,

  "error messages repeat non-ASCII characters correctly": ({ ours, theirs }) =>
    isError(ours) && ascii(ours) === ascii(theirs) && hasSameEffects(ours, theirs),

  "JSON.GET lists several paths in the order of its arguments, not at random": ({ command, ours, theirs }) => {
    const letters = ({ reply }) => [...reply.text].sort().join("");
    const values = ({ reply }) => Object.entries(JSON.parse(reply.body)).sort(([a], [b]) => (a < b ? -1 : 1));
    if (command[0] !== "JSON.GET" || ours.reply.body?.[0] !== "{" || letters(ours) !== letters(theirs)) return false;
    return JSON.stringify(values(ours)) === JSON.stringify(values(theirs));
  },

  "a command that fails at a later match does not keep its earlier changes": ({ ours, theirs, before }) =>
    isError(ours) && ours.reply.text === theirs.reply.text && isUnchanged(ours, before),

  "JSON.DEL does not skip a match whose name or index merely starts like that of another": (step) => {
    const { command, ours, theirs, before } = step;
    const hasSimilarNames = /"m10":|"":|"1":|"20":|"a b":/.test(before.documents);
    return (
      /DEL|FORGET/.test(command[0]) &&
      hasSimilarNames &&
      +theirs.reply.head > 0 &&
      +ours.reply.head > +theirs.reply.head
    );
  },

  "JSON.DEL and JSON.CLEAR handle a value that matches twice like one that matches once": (step) => {
    const { command, ours, theirs, before } = step;
    if (isError(ours) || !/DEL|FORGET|CLEAR/.test(command[0])) return false;
    const matches = (JSON.parse(before.matches[0]) ?? []).map((value) => JSON.stringify(value));
    if (new Set(matches).size === matches.length || !/,|\.\..*(\.\.|\[\?)|\.\.\[\?/.test(command[2])) return false;
    if (command[0] === "JSON.CLEAR") return hasSameEffects(ours, theirs) && +ours.reply.head < +theirs.reply.head;
    // With a repeated index, RedisJSON can skip one match and delete the neighbor of another, so that the counts agree.
    const repeatsIndex = /\[(-?\d+), ?\1\]/.test(command[2]);
    return +ours.reply.head > +theirs.reply.head || (repeatsIndex && ours.reply.head === theirs.reply.head);
  },

  "JSON.DEL deletes the key when a filter matches a scalar root": ({ command, ours, theirs, before }) =>
    /DEL|FORGET/.test(command[0]) &&
    /^\$?\.*\[\?/.test(command[2]) &&
    ours.reply.head === "1" &&
    isUnchanged(theirs, before) &&
    ours.documents.split("\n").length < before.documents.split("\n").length,

  "JSON.MSET checks a value before its path, as JSON.SET does": ({ command, ours, theirs }) =>
    command[0] === "JSON.MSET" &&
    / at line 1 column /.test(ours.reply.text) &&
    isError(theirs) &&
    hasSameEffects(ours, theirs),

  "a negative power of an integer is a float, not the result of an overflow": ({ command, ours, before }) =>
    command[0] === "JSON.NUMPOWBY" &&
    command[3] === "-1" &&
    /[[,]-?\d+[,\]]/.test(before.matches[0]) &&
    (!isError(ours) || isUnchanged(ours, before)),
};

const READS = /^JSON\.(M?GET|TYPE|RESP|OBJKEYS|ARRINDEX|(STR|ARR|OBJ)LEN)$/;
const RESTRUCTURES = /^JSON\.(M?SET|MERGE|CLEAR|ARR(INSERT|POP|TRIM))$/;

const childrenOf = (value) => (typeof value === "object" && value !== null ? Object.values(value) : []);
const isObject = (value) => childrenOf(value).length > 0 && !Array.isArray(value);
const descendantsOf = (value) => childrenOf(value).flatMap((child) => [child, ...descendantsOf(child)]);

/** Whether one of the matches may be inside another. */
function areNested(matches) {
  const inside = new Set(matches.flatMap(descendantsOf).map((value) => JSON.stringify(value)));
  return matches.some((value) => inside.has(JSON.stringify(value)));
}

/** The values to whose children the filters of a path apply. */
function filtered([key, path], matchesOf) {
  return [...path.matchAll(/(\.\.)?\[\?/g)].flatMap(({ index, 1: isRecursive }) => {
    const values = matchesOf([key, path.slice(0, index) || "$"]);
    return isRecursive ? [...values, ...values.flatMap(descendantsOf)] : values;
  });
}

/**
 * Whether RedisJSON would change the wrong value, or crash. Such writes are not sent, and tests/commands/json/documents.test.mjs checks
 * Cachelet's results for them:
 *
 * - A filter selects members of an object. RedisJSON then mistakes their positions for their names.
 * - A change moves or replaces a value whose turn is still to come: one match is inside another, or JSON.MSET names a
 *   key twice.
 */
export function isUnsafeInRedisJson(name, paths, matchesOf) {
  if (READS.test(name)) return false;
  if (paths.some((path) => filtered(path, matchesOf).some(isObject))) return true;
  if (!RESTRUCTURES.test(name)) return false;
  const repeatsKey = new Set(paths.map(([key]) => key)).size < paths.length;
  return repeatsKey || paths.some((path) => path[1].includes("..") && areNested(matchesOf(path)));
}
