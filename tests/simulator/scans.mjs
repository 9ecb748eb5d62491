// The steps that check ZSCAN and ZRANDMEMBER, whose replies need not equal the model's.
import { expand } from "./data.mjs";
import { excerpt, Failure } from "./failure.mjs";
import { ask } from "./wire.mjs";

/** A scan is given up after so many pages in a row that a limit has interfered with. */
const MAX_REFUSALS = 3;

/** @returns {[string, string][]} the members and scores of a reply in either protocol */
function pairsOf(reply) {
  const words = reply.flat();
  return words.flatMap((member, at) => (at % 2 === 0 ? [[member, words[at + 1]]] : []));
}

/** @returns {Promise<Map<string, string>>} the model's members and scores, or none if the key has another type */
async function scoresOf({ model }, key) {
  const isSet = (await ask(model.client, "TYPE", key)) === "zset";
  return new Map(isSet ? pairsOf(await ask(model.client, "ZRANGE", key, 0, -1, "WITHSCORES")) : []);
}

/** The number of digits depends on the encoding, and so does the sign of 0. */
const isSameScore = (a, b) => a === b || Number(a) === Number(b);

function checkPairs(command, pairs, scores) {
  const wrong = pairs.find(([member, score]) => !isSameScore(score, scores.get(member)));
  if (!wrong) return;
  const [member, score] = wrong;
  throw new Failure(`wrong reply: ${command}`, `${excerpt(member)} has ${score} instead of ${scores.get(member)}`);
}

/** Returns the reply and the model's scores at that time, or undefined if a limit, a fault or a crash has interfered. */
async function read(world, argv) {
  await world.expiry.settle();
  const scores = await scoresOf(world, argv[1]);
  const [reply] = (await world.send([argv.map(String)])) ?? [];
  return reply && !reply.isError ? { reply: reply.value, scores } : undefined;
}

/** Only the first attempt meets faults. */
async function readPage(world, argv, failurePercent) {
  for (let attempt = 0; attempt < MAX_REFUSALS; attempt++) {
    world.failurePercent = attempt === 0 ? failurePercent : 0;
    const result = await read(world, argv);
    world.failurePercent = 0;
    if (result) return result;
  }
  return undefined;
}

/** Those `members` that a step cannot remove and add again, which the next page would not show. */
async function undisturbedBy({ model }, { commands = [] }, key, members) {
  const keys = await model.keysOf(commands);
  if (keys.some(({ name, isOverwritten }) => name === key && isOverwritten)) return [];
  const named = new Set(commands.length > 1 ? commands.flat().map((argument) => expand(argument)) : []);
  return members.filter((member) => !named.has(member));
}

export const SCAN_STEPS = {
  /** One step of `during` follows each page. The scan must end, and return each member that was present throughout. */
  async scan(world, { key, count, failurePercent, during }, run) {
    const steps = [...during];
    const returned = new Set();
    let due;
    let cursor = "0";
    let pagesWithoutSteps = 0;
    let { db } = world.subject;
    do {
      const page = await readPage(world, ["ZSCAN", key, cursor, "COUNT", count], failurePercent);
      if (!page) return;
      const pairs = pairsOf(page.reply[1]);
      [cursor] = page.reply;
      checkPairs("ZSCAN", pairs, page.scores);
      const continues = returned.size > 0 && cursor !== "0" && !pairs.some(([member]) => returned.has(member));
      world.count("scans that continued after a restart", Number(continues && db !== world.subject.db));
      db = world.subject.db;
      for (const [member] of pairs) returned.add(member);
      due = (due ?? [...page.scores.keys()]).filter((member) => page.scores.has(member));
      if (steps.length > 0 && cursor !== "0") due = await undisturbedBy(world, steps[0], key, due);
      if (steps.length > 0) await run(steps.shift());
      // A scan that starts over takes larger pages, so this allows for far more than a whole pass.
      else if (++pagesWithoutSteps > 10 + (4 * page.scores.size) / count)
        throw new Failure(
          "ZSCAN does not end",
          `${pagesWithoutSteps} pages of ${count}, for ${page.scores.size} members`,
        );
    } while (cursor !== "0");
    const missed = due.filter((member) => !returned.has(member));
    if (missed.length > 0)
      throw new Failure("ZSCAN misses members", `${missed.length} of ${due.length}, such as ${excerpt(missed[0])}`);
    world.count("complete scans");
  },

  /** ZRANDMEMBER returns members of the set, which are distinct for a positive `count`. world.send() checks their number. */
  async sample(world, { key, count }) {
    const result = await read(world, ["ZRANDMEMBER", key, count, "WITHSCORES"]);
    if (!result) return;
    const pairs = pairsOf(result.reply);
    checkPairs("ZRANDMEMBER", pairs, result.scores);
    if (count > 0 && new Map(pairs).size < pairs.length)
      throw new Failure(
        "wrong reply: ZRANDMEMBER",
        `Only ${new Map(pairs).size} of ${pairs.length} members are distinct`,
      );
  },
};
