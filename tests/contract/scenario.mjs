// Runs the scenarios of features/ on one client. This file runs in Node, workerd and browsers.
//
// A file in clients/ exports a fixture:
//
//   name            Its key in expectations.mjs.
//   capabilities    What it offers to scenarios that have `requires`.
//   open(context)   Starts a database for one scenario. Returns `client`, which is under test; `peer(...args)`, which
//                   runs a command without that client; and whatever the injections need. It passes its clean-up
//                   steps to `context.defer()`. `context.requires` is the capability that the scenario needs.
//   events          For each event, its injections by name. An injection is one way to cause the event.
//
// An injection has `run(deployment, request, command)`. It causes the event, calls `request()` before, during or after
// it, and returns the result once the database is available again. `command` names the command to interrupt. Flags:
//
//   inFlight          The request may be interrupted. Otherwise it must succeed.
//   timesOut          The database stays silent until the request has settled.
//   keepsSessions     Subscriptions need not be renewed.
//   isBusy(deployment)  Whether the event is still in progress. Some scenarios repeat their request meanwhile.
import { sleep, until } from "../support/wait.mjs";
import { CLIENTS, EVENTS, expectation } from "./expectations.mjs";
import "./features/index.mjs";
import { check, same, SCENARIOS } from "./registry.mjs";

/** A step that takes longer is considered hung. */
const HANG_TIMEOUT_MS = 25_000;

const NO_EVENT = { "no event": { keepsSessions: true, run: (_, request) => request() } };

const injectionsOf = (fixture, event) => (event === "none" ? NO_EVENT : (fixture.events[event] ?? {}));

/** Lists a fixture's injections, each with the scenarios that apply to it. */
export function plan(fixture) {
  return EVENTS.flatMap((event) => {
    const injections = Object.keys(injectionsOf(fixture, event));
    const applies = typeof CLIENTS[fixture.name][event] !== "string";
    same(injections.length > 0, applies, `whether ${fixture.name} can cause "${event}"`);
    const scenarios = SCENARIOS.filter(
      ({ feature, requires, isQuiet }) =>
        (!isQuiet || event === "none") &&
        expectation(fixture.name, feature, event).errors &&
        (!requires || fixture.capabilities.includes(requires)),
    ).map(({ feature, name }) => ({ feature, name }));
    return injections.map((injection) => ({ client: fixture.name, event, injection, scenarios }));
  });
}

/**
 * Runs one entry of {@link plan}. Its scenarios run concurrently, each on its own database.
 * @returns {Promise<{ errors: string[], failure?: string }[]>} the documented errors that each scenario saw
 */
export function runBatch(fixture, { event, injection: injectionName, scenarios }) {
  const injection = injectionsOf(fixture, event)[injectionName];
  const group = new Group(scenarios.length);
  return Promise.all(
    scenarios.map(async ({ name }) => {
      const scenario = SCENARIOS.find((each) => each.name === name);
      const errors = [];
      const cleanUps = [];
      let failure;
      try {
        const together = (step, action) => group.together(step, action);
        const defer = (cleanUp) => cleanUps.unshift(cleanUp);
        const deployment = await withDeadline(
          () => "opening hangs",
          fixture.open({ event, injection, requires: scenario.requires, together, defer }),
        );
        const allowed = expectation(fixture.name, scenario.feature, event).errors;
        const context = contextOf(deployment, injection, allowed, errors);
        await withDeadline(() => `the scenario hangs after "${context.progress.step}"`, scenario.run(context));
      } catch (error) {
        failure = describe(error);
      }
      group.leave();
      for (const cleanUp of cleanUps)
        await withDeadline(() => "closing hangs", cleanUp()).catch((error) => (failure ??= describe(error)));
      return { errors, failure };
    }),
  );
}

/** The argument of a scenario. */
function contextOf(deployment, injection, allowed, errors) {
  const { client, peer, tag = "a" } = deployment;
  const progress = { step: "the start" };
  const eventually = (what, condition) =>
    until((progress.step = what), condition, { timeoutMs: HANG_TIMEOUT_MS, intervalMs: 50 });

  /** Turns a documented error into `{ error }`, and throws any other. */
  function accept(error, { isRead = false, inFlight = true } = {}) {
    const kind = error.name === "ReplyError" ? error.code : error.name;
    const isPossible = isRead ? inFlight && kind === "ClosedError" : inFlight || error.name === "ReplyError";
    if (!isPossible || !allowed.includes(kind)) throw error;
    if (kind === "InterruptedError") check(typeof error.command === "string", "InterruptedError names its command");
    if (error.name !== "ReplyError") check(error.cause !== undefined, `${kind} has a cause: ${error.message}`);
    errors.push(kind);
    return { error: kind };
  }

  async function disrupt(command, request, isRead) {
    progress.step = "the event begins";
    const outcome = await injection
      .run(deployment, async () => request(), command)
      .then(
        (value) => ({ value }),
        (error) => accept(error, { isRead, inFlight: injection.inFlight ?? false }),
      );
    progress.step = "the event is over";
    // After a timeout, commands may fail fast until the client has reconnected.
    if (injection.timesOut) await eventually("the client has recovered", () => isAvailable(client));
    return outcome;
  }

  return {
    client,
    peer,
    injection,
    progress,
    eventually,
    accept,
    countSent: deployment.countSent,
    /** With the capability "maxstorage": runs a command on each engine, and returns the replies. */
    onEachEngine: deployment.onEachEngine,
    hasLocalSubscriptions: deployment.hasLocalSubscriptions ?? false,
    /** A key in the hash slot that the event affects. */
    key: (name) => `{${tag}}${name}`,
    /** Injects the event around a request that only reads. Returns `{ value }` or `{ error }`. */
    disruptRead: (command, request) => disrupt(command, request, true),
    /** The same for a request that may write. */
    disruptWrite: (command, request) => disrupt(command, request, false),
    /** Calls `step` once, and again for as long as the event is in progress. */
    async repeat(step) {
      await step();
      while (await injection.isBusy?.(deployment)) {
        // A local workerd fires no timers or alarms while RPC calls follow each other without a pause.
        await sleep(10);
        await step();
      }
    },
    async blockedClients() {
      const info = await (deployment.info?.() ?? peer("INFO", "clients"));
      return [...info.matchAll(/^blocked_clients:(\d+)/gm)].reduce((sum, [, count]) => sum + Number(count), 0);
    },
  };
}

function isAvailable(client) {
  // A real write, which a replica must receive back, for each shard of a small cluster.
  const probe = ["{a}probe", "{b}probe", "{c}probe"].reduce((all, key) => all.set(key, 1).del(key), client.pipeline());
  return probe.exec().then(
    () => true,
    (error) => {
      if (error.name !== "ClosedError" && error.name !== "InterruptedError") throw error;
      return false;
    },
  );
}

/** Lets concurrent scenarios share one occurrence of an event that is expensive to cause. */
class Group {
  #size;
  #steps = new Map();

  constructor(size) {
    this.#size = size;
  }

  /** Waits until every running scenario has reached the step `name`, and runs `action` once for all of them. */
  together(name, action) {
    if (!this.#steps.has(name)) {
      const step = { arrived: 0 };
      step.done = new Promise((resolve) => (step.start = resolve)).then(action);
      this.#steps.set(name, step);
    }
    const step = this.#steps.get(name);
    if (++step.arrived >= this.#size) step.start();
    return step.done;
  }

  leave() {
    this.#size--;
    for (const step of this.#steps.values()) if (step.arrived >= this.#size) step.start();
  }
}

export async function withDeadline(message, promise) {
  let timer;
  const deadline = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error(message())), HANG_TIMEOUT_MS);
  });
  try {
    return await Promise.race([promise, deadline]);
  } finally {
    clearTimeout(timer);
  }
}

/** Starts `promise` now without reporting its rejection as unhandled before it is awaited. */
export function started(promise) {
  promise.catch(() => {});
  return promise;
}

function describe(error) {
  const frames = String(error?.stack ?? "").match(/^\s+at .*/gm) ?? [];
  return [`${error}${error?.cause ? ` (cause: ${error.cause})` : ""}`, ...frames.slice(0, 4)].join("\n");
}
