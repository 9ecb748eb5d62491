// A follower tab. Opening a tab is slow, so the scenarios of a batch share one leader tab and its failure.
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { until } from "../../support/wait.mjs";
import { check } from "../registry.mjs";
import { started } from "../scenario.mjs";
import { callOnce, KILL_SESSIONS } from "../sessions.mjs";

let engine;
/** The databases that the leader has yet to open. */
const unopened = [];

/** Opens a shared database. The leader tab calls this too. */
export async function join(name) {
  engine ??= WebAssembly.compileStreaming(fetch("/cachelet.wasm"));
  return openShared(name, { module: await engine, storage: indexedDB(name, { durability: "relaxed" }) });
}

/** Asks browser.test.mjs to do something to the leader tab. */
async function leader(action, argument = null) {
  const response = await fetch(`/leader/${action}`, { method: "POST", body: JSON.stringify(argument) });
  if (!response.ok) throw new Error(await response.text());
}

/** Does something to the leader tab once every scenario is ready for it. */
const atOnce = ({ together }, action) => together(action, () => leader(action));

/**
 * A follower replaces a leader that is silent for two seconds, and a busy machine can pause any tab for that long.
 * So this tab's clock runs slowly, except while the leader is meant to be silent.
 */
const SLOW = 1 / 50;
const realNow = performance.now.bind(performance);

function setClockRate(rate) {
  const [start, realStart] = [performance.now(), realNow()];
  performance.now = () => start + (realNow() - realStart) * rate;
}

/** How often each command has been sent to a leader, by the database's name and the command's. */
const sent = new Map();
const { postMessage } = BroadcastChannel.prototype;

function countingPostMessage(message) {
  if (message[0] === "send")
    for (const [, command] of new TextDecoder().decode(message[3]).matchAll(/\*\d+\r\n\$\d+\r\n(\w+)/g)) {
      const id = `${this.name.split(":")[1]} ${command.toUpperCase()}`;
      sent.set(id, (sent.get(id) ?? 0) + 1);
    }
  postMessage.call(this, message);
}

/** For the former leader, which follows after its silence. */
export const slowClock = () => setClockRate(SLOW);

const takeover = ({ client }) => until("this tab is the leader", () => client.isLeader);

export default {
  name: "tabs",
  capabilities: ["databases", "hotkeys"],
  events: {
    disconnect: { "CLIENT KILL between requests": KILL_SESSIONS },
    silence: {
      "the leader's thread is blocked": {
        inFlight: true,
        async run(deployment, request) {
          await atOnce(deployment, "block");
          setClockRate(1);
          return request().finally(async () => {
            await takeover(deployment);
            await atOnce(deployment, "unblock");
          });
        },
      },
      "the leader is frozen between requests": {
        async run(deployment, request) {
          await atOnce(deployment, "freeze");
          await takeover(deployment);
          return request();
        },
      },
    },
    failover: {
      "the leader closes between requests": {
        async run(deployment, request) {
          await atOnce(deployment, "close");
          await takeover(deployment);
          return request();
        },
      },
      "the leader closes before its reply arrives": {
        inFlight: true,
        async run(deployment, request) {
          await atOnce(deployment, "mute");
          const result = started(request());
          await atOnce(deployment, "close");
          await takeover(deployment);
          return result;
        },
      },
    },
  },
  async open({ together, defer }) {
    setClockRate(SLOW);
    BroadcastChannel.prototype.postMessage = countingPostMessage;
    const name = crypto.randomUUID();
    unopened.push(name);
    await together("join", () => leader("join", unopened.splice(0)));
    const client = await join(name);
    defer(() => client.close());
    check(!client.isLeader, "this tab starts as a follower");
    const countSent = (command) => sent.get(`${name} ${command}`) ?? 0;
    const call = (args) => callOnce(client.client(), args);
    // The peer is in this tab too, so the event can interrupt it. SET is safe to repeat.
    const peer = (...args) =>
      call(args).catch((error) =>
        args[0] === "SET" && error.name === "InterruptedError" ? call(args) : Promise.reject(error),
      );
    return { client, together, countSent, peer };
  },
};
