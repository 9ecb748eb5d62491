// Runs generated JSON commands on Cachelet and on RedisJSON, and compares the reply, the keyspace notifications and all
// documents after each command.
import { openSync } from "../../../dist/platform/node.js";
import { DIFFERENCES } from "./differences.mjs";
import { generateRound, jsonPath, KEYS, pathsOf } from "./generate.mjs";
import { Ours, Theirs } from "../../js/oracle/sides.mjs";
import { encode } from "../../js/oracle/transcript.mjs";

const [CLIENT, SUBSCRIBER] = [0, 1];

/** Reads all documents. */
const SNAPSHOT = [...KEYS, "missing"].map((key) => ["JSON.GET", key]);

const request = (command) => encode(command.map((word) => Buffer.from(word).toString("latin1")));

/** Reads a command's matches, and checks its paths on a key that always exists. */
const probesOf = (command) =>
  pathsOf(command).flatMap(([key, path]) => [key, "probe"].map((name) => ["JSON.GET", name, jsonPath(path)]));

/** Sends commands to one side, and returns their replies and the notifications that they caused. */
async function play(side, commands) {
  const [replies, messages] = [side.frames(CLIENT), side.frames(SUBSCRIBER)];
  side.send(CLIENT, [...commands, ["PUBLISH", "end", ""]].map(request).join(""));
  const isDone = () => replies.length > commands.length && messages.at(-1)?.items[2].body === "end";
  for (let tries = 0; !isDone(); tries++) {
    if (tries === 20 || replies.includes(null)) throw new Error(`no reply to ${JSON.stringify(commands)}`);
    await side.until?.(isDone);
  }
  const events = messages.splice(0).slice(0, -1);
  return [replies.splice(0).slice(0, -1), events.map(({ items }) => `${items[2].body} ${items[3].body}`).join(", ")];
}

const textOf = (frames) => frames.map(({ text }) => text).join("");

/** Runs a command on one side, after the commands in `probes`. */
async function outcomeOf(side, command, probes = []) {
  const [replies, events] = await play(side, [...probes, command, ...SNAPSHOT]);
  const [probed, [reply]] = [replies.splice(0, probes.length), replies.splice(0, 1)];
  return { probed, reply, events, documents: textOf(replies) };
}

/**
 * Compares at least `count` commands, in rounds that alternate between RESP2 and RESP3. A round ends early if the
 * documents differ. Returns the unexplained differences, and how often each intentional one occurred.
 */
export async function compareJson(port, { seed, count }) {
  const [db, scratch] = [openSync(), openSync()];
  const sides = [new Ours(db), new Theirs(port)];
  for (const side of sides) {
    await side.open(2);
    side.send(SUBSCRIBER, request(["CONFIG", "SET", "notify-keyspace-events", "KEAn"]) + request(["PSUBSCRIBE", "*"]));
    await side.until?.(() => side.frames(SUBSCRIBER).length === 2);
    side.frames(SUBSCRIBER).length = 0;
  }
  const result = { compared: 0, avoided: 0, unexplained: [], explained: {}, changes: {} };
  for (let round = 0; result.compared < count && result.unexplained.length < 200; round++) {
    const { reset, commands, avoided } = generateRound(scratch, seed * 1_000_003 + round);
    const setup = [["HELLO", String(2 + (round % 2))], ...reset, ["JSON.SET", "probe", "$", "1"], ...SNAPSHOT];
    result.avoided += avoided;
    await play(sides[0], setup);
    let documents = textOf((await play(sides[1], setup))[0].slice(-SNAPSHOT.length));
    for (const command of commands) {
      const [ours, theirs] = [
        await outcomeOf(sides[0], command),
        await outcomeOf(sides[1], command, probesOf(command)),
      ];
      const before = {
        documents,
        matches: theirs.probed.filter((_, index) => index % 2 === 0).map(({ body }) => body),
        hasInvalidPath: theirs.probed.some(({ text }) => text.startsWith("-Error occurred on position")),
      };
      documents = theirs.documents;
      result.compared++;
      if (ours.documents !== before.documents) result.changes[command[0]] = (result.changes[command[0]] ?? 0) + 1;
      if (ours.reply.text === theirs.reply.text && ours.events === theirs.events && ours.documents === theirs.documents)
        continue;
      const reason = Object.keys(DIFFERENCES).find((name) => DIFFERENCES[name]({ command, ours, theirs, before }));
      const shown = ({ reply, events, documents }) => ({ reply: reply.text, events, documents });
      if (reason) result.explained[reason] = (result.explained[reason] ?? 0) + 1;
      else result.unexplained.push({ seed, round, command, before, ours: shown(ours), theirs: shown(theirs) });
      if (ours.documents !== theirs.documents) break;
    }
  }
  for (const open of [sides[1], db, scratch]) await open.close();
  return result;
}
