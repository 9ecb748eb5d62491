// @ts-check
// Runs a learner's program on the lesson's servers. Its commands and pauses become journal entries, so undo, reloads
// and share links replay its effects without running any JavaScript.
import { textOf } from "../learn/replies.js";
import { MAX_COMMAND_CHARACTERS, MAX_REPLY_CHARACTERS } from "./protocol.js";
import { syntaxError } from "./syntax.js";

/** @import { Entry, Play } from "../learn/play.js" */
/** @import { Input, Output } from "./protocol.js" */

const MAX_COMMANDS = 2000;
const MAX_TIMERS = 2000;

/**
 * Commands that one connection sends without awaiting a reply are a pipeline.
 * @param {Output[]} outputs
 */
function mergeSends(outputs) {
  /** @type {Output[]} */
  const merged = [];
  for (const output of outputs) {
    const last = merged.at(-1);
    if (output.type === "send" && last?.type === "send" && last.connection === output.connection)
      last.lines = last.lines.concat(output.lines);
    else merged.push(output);
  }
  return merged;
}

/**
 * Returns a function that adds to a total, and throws once it exceeds the limit.
 * @param {number} limit
 * @param {string} unit
 */
function budget(limit, unit) {
  let total = 0;
  return (/** @type {number} */ amount) => {
    total += amount;
    if (!(total <= limit)) throw new RangeError(`Stopped: a run is limited to ${limit.toLocaleString("en")} ${unit}.`);
  };
}

/**
 * Resolves when the program has nothing left to wait for. Rejects if it throws, exceeds a limit or is stopped.
 * @param {import("./sandbox.js").Sandbox} sandbox
 * @param {string} source
 * @param {object} host
 * @param {Play} host.play
 * @param {string} host.console The console whose server `redis` connects to.
 * @param {(entry: Entry) => void} host.perform
 * @param {(isBlocked: boolean) => void} [host.onBlocked]
 */
export async function runProgram(sandbox, source, { play, console, perform, onBlocked }) {
  const { world } = play;
  const spend = {
    commands: budget(MAX_COMMANDS, "commands"),
    sent: budget(MAX_COMMAND_CHARACTERS, "characters of commands"),
    received: budget(MAX_REPLY_CHARACTERS, "characters of replies"),
    timers: budget(MAX_TIMERS, "timers"),
    seconds: budget(world.maxSleepMs / 1000, "seconds of sleep"),
  };
  /** @type {Input[]} */
  const inbox = [{ type: "run", task: 0, source, seed: play.entries.length }];
  /** @type {Map<number, string>} The name of each connection in the journal. */
  const connections = new Map();
  /** @type {Map<number, number>} The time at which each timer is due. */
  const timers = new Map();
  let isDone = false;
  let wake = () => {};
  sandbox.onStop = () => wake();
  world.onProgramReply = (name, node) => {
    const connection = Number(name.split("/")[1]);
    inbox.push(
      typeof node === "string" ? { type: "refused", connection, error: node } : { type: "reply", connection, node },
    );
    wake();
  };

  /** @param {Output} output */
  function apply(output) {
    if (output.type === "send") {
      const text = output.lines.join("\n");
      spend.commands(text.split("\n").length);
      spend.sent(text.length);
      const name = `${world.consoleFor(output.server ?? console)}/${Number(output.connection)}`;
      connections.set(output.connection, name);
      perform(["code", name, text]);
    } else if (output.type === "close") {
      const name = connections.get(output.connection);
      connections.delete(output.connection);
      if (name) perform(["close", name]);
    } else if (output.type === "timer") {
      spend.timers(1);
      timers.set(output.id, world.now + output.ms);
    } else if (output.type === "cancel") timers.delete(output.id);
    else if (output.type === "invalid") throw syntaxError(source, output);
    else if (output.type === "done") {
      if (output.error) throw new Error(output.error);
      isDone = true;
    }
  }

  function advanceToTimer() {
    const [id, due] = [...timers].reduce((first, other) => (other[1] < first[1] ? other : first));
    const ms = Math.max(due - world.now, 0);
    spend.seconds(ms / 1000);
    if (ms > 0) perform(["sleep", ms]);
    timers.delete(id);
    inbox.push({ type: "return", id });
  }

  try {
    for (;;) {
      for (const input of inbox) if (input.type === "reply") spend.received(textOf(input.node).length);
      mergeSends(await sandbox.exchange(inbox.splice(0), world.now)).forEach(apply);
      if (inbox.length > 0) continue;
      if (timers.size > 0) advanceToTimer();
      else if (isDone && !sandbox.isWaiting) return;
      else {
        onBlocked?.(sandbox.isWaiting);
        await new Promise((resolve) => {
          wake = () => resolve(undefined);
          // The code awaits something other than the page, such as a fetch() that is about to be refused.
          if (!sandbox.isWaiting) setTimeout(wake, 50);
        });
        onBlocked?.(false);
      }
    }
  } finally {
    world.onProgramReply = () => {};
    sandbox.stop();
    if (play.isProgramRunning) perform(["end"]);
  }
}
