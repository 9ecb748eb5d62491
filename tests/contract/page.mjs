// The script of both tabs in browser.test.mjs.
import tabs, { join, slowClock } from "./clients/tabs.mjs";
import { plan, runBatch } from "./scenario.mjs";

const databases = [];
const uncaught = [];
addEventListener("error", ({ message }) => uncaught.push(message));
addEventListener("unhandledrejection", ({ reason }) => uncaught.push(String(reason)));

globalThis.follower = { uncaught, plan: () => plan(tabs), runBatch: (batch) => runBatch(tabs, batch) };

globalThis.leader = {
  join: async (names) => void databases.push(...(await Promise.all(names.map(join)))),
  /** Runs and stores commands, but falls silent on each link just before it would send a reply. */
  mute() {
    const { postMessage } = BroadcastChannel.prototype;
    const silent = new WeakSet();
    BroadcastChannel.prototype.postMessage = function (message) {
      if (message[0] === "bytes") {
        silent.add(this);
        // oxlint-disable-next-line unicorn/prefer-add-event-listener
        this.onmessage = null;
      }
      if (!silent.has(this) && message[0] !== "bye") postMessage.call(this, message);
    };
  },
  /** Resolves when the commands that have arrived are stored. */
  flush: async () => void (await Promise.allSettled(databases.map((db) => db.durable()))),
  /** Blocks this thread until the test responds. */
  block() {
    const request = new XMLHttpRequest();
    request.open("POST", "/blocked", false);
    request.send();
    slowClock();
  },
};
