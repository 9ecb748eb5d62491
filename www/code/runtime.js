// @ts-check
// Evaluates a learner's code inside a worker, with the page's clock in place of the real one. This is not the security
// boundary: frame.js is.
import { createCache } from "../../dist/cache/index.js";
import { AsyncClient } from "../../dist/client/portable.js";
import { typedJson } from "../../dist/client/typed.js";
import { seededRandom } from "../learn/random.js";
import { PageBackend, waitingConnections } from "./backend.js";
import { describeError, inspect, lineOf } from "./inspect.js";
import { MAX_COMMAND_CHARACTERS, MAX_LOG_LENGTH, MAX_LOG_LINES, MAX_TURN_MESSAGES } from "./protocol.js";

/** @import { Input, Output, Task } from "./protocol.js" */

const AsyncFunction = /** @type {FunctionConstructor} */ (async function () {}.constructor);
/** The clock stands still during a turn, so a loop that reads it this often would never end. */
const MAX_CLOCK_READS = 5_000_000;

/** @type {(output: Output) => void} */
let postToPage;
let now = 0;
let lastId = 0;
let logLines = 0;
let turn = { messages: 0, characters: 0, clockReads: 0 };
/** @type {Map<number, (value: unknown, error?: string) => void>} The callbacks of timers and service calls. */
const callbacks = new Map();

/** @param {Output} output */
function post(output) {
  const isOverLimit = () => turn.messages > MAX_TURN_MESSAGES || turn.characters > MAX_COMMAND_CHARACTERS;
  if (isOverLimit()) return;
  turn.messages++;
  if (output.type === "send") turn.characters += output.lines.join().length;
  if (!isOverLimit()) return postToPage(output);
  const text =
    turn.messages > MAX_TURN_MESSAGES
      ? `Stopped: too many commands or timers at once${lineOf(new Error())}. Look for a loop without await.`
      : "Stopped: too much data at once.";
  postToPage({ type: "fail", text });
}

function readClock() {
  if (++turn.clockReads === MAX_CLOCK_READS)
    post({
      type: "fail",
      text: `Stopped: a loop waits for the clock${lineOf(new Error())}, which advances only while the code awaits something.`,
    });
  return now;
}

/** @param {unknown} error */
export const reportUncaught = (error) => post({ type: "fail", text: describeError(error) });

/** @param {unknown[]} values */
function log(...values) {
  if (++logLines > MAX_LOG_LINES) return;
  const text = values.map((value) => (typeof value === "string" ? value : inspect(value))).join(" ");
  post({
    type: "log",
    text: logLines === MAX_LOG_LINES ? "Further output is not shown." : text.slice(0, MAX_LOG_LENGTH),
  });
}

/** @type {(repeats: boolean) => (callback: Function, ms?: number, ...args: unknown[]) => number} */
const timerFunction =
  (repeats) =>
  (callback, ms, ...args) => {
    const id = ++lastId;
    const schedule = () => {
      callbacks.set(id, () => {
        if (repeats) schedule();
        callback(...args);
      });
      post({ type: "timer", id, ms: Math.max(Math.ceil(Number(ms)) || 1, 1) });
    };
    schedule();
    return id;
  };

function replaceGlobals() {
  // V8's default of 10 frames can end inside the client, before the learner's line.
  Object.assign(Error, { stackTraceLimit: 30 });
  const cancel = (/** @type {number} */ id) => void (callbacks.delete(id) && post({ type: "cancel", id }));
  Date.now = performance.now = readClock;
  Object.assign(globalThis, {
    Date: new Proxy(Date, {
      construct: (target, args, self) => Reflect.construct(target, args.length > 0 ? args : [readClock()], self),
    }),
    setTimeout: timerFunction(false),
    setInterval: timerFunction(true),
    clearTimeout: cancel,
    clearInterval: cancel,
  });
  Object.assign(console, { log, info: log, warn: log, error: log, debug: log, table: log, dir: log });
  const digit = () => Math.floor(Math.random() * 16).toString(16);
  Object.assign(crypto, { randomUUID: () => "xxxxxxxx-xxxx-4xxx-8xxx-xxxxxxxxxxxx".replace(/x/g, digit) });
}

/** @type {(body: string, names?: string[]) => Function} */
const createFunction = (body, names = []) =>
  new AsyncFunction(...names, `"use strict"; {${body}\n}\n//# sourceURL=learner-code`);

/** @param {string} source */
function syntaxMessage(source) {
  try {
    createFunction(source);
    return undefined;
  } catch (error) {
    return /** @type {Error} */ (error).message;
  }
}

/**
 * Returns the source's syntax error, if it has one. Engines do not report its position, so the offset is the end of the
 * shortest prefix with the same error. syntax.js knows better if the grammar is violated.
 * @param {string} source
 */
function findSyntaxError(source) {
  const message = syntaxMessage(source);
  if (message === undefined) return undefined;
  const module = /^([ \t]*)(?:import\s+[\w{*"']|export\s)/m.exec(source);
  if (module)
    return {
      message: "Modules are not available here. Remove import and export: redis is already connected",
      offset: module.index + module[1].length,
    };
  let end = source.length;
  for (const step of [256, 16, 1])
    while (end >= step && syntaxMessage(source.slice(0, end - step)) === message) end -= step;
  return { message, offset: Math.max(end - 1, 0) };
}

/**
 * @param {Task} task
 * @param {string[]} names The variables that the source can use, or redeclare.
 */
function compile({ source, entry }, names) {
  const create = (/** @type {string} */ body) => createFunction(body, names);
  if (entry) return create(`${source}\n;return typeof ${entry} === "function" ? ${entry} : undefined`);
  try {
    // As in a browser's console, a single expression shows its value.
    return create(`return (${source.trimEnd().replace(/;$/, "")}\n)`);
  } catch {
    return create(source);
  }
}

/** @param {Task} input */
async function run(input) {
  const { task, entry, args = [], services = [], seed } = input;
  const invalid = findSyntaxError(input.source);
  if (invalid) return post({ type: "invalid", ...invalid });
  Math.random = seededRandom(seed);
  const connect = (/** @type {string | undefined} */ server) =>
    new AsyncClient(new PageBackend(post, { task, server }));
  const service = (/** @type {string} */ name) => (/** @type {unknown} */ argument) =>
    new Promise((resolve, reject) => {
      callbacks.set(++lastId, (value, error) => (error ? reject(new Error(error)) : resolve(value)));
      post({ type: "call", task, id: lastId, name, argument: portable(argument) });
    });
  const scope = {
    redis: connect(undefined),
    connect,
    sleep: (/** @type {number} */ ms) => new Promise((resolve) => setTimeout(resolve, ms)),
    // The library would solve the caching challenges.
    ...(entry ? {} : { createCache, typedJson }),
    ...Object.fromEntries(services.map((name) => [name, service(name)])),
  };
  try {
    const result = await compile(input, Object.keys(scope))(...Object.values(scope));
    if (entry && !result) throw new ReferenceError(`Define a function named ${entry}`);
    if (!entry && result !== undefined) log(inspect(result));
    post({ type: "done", task, value: entry && portable(await result(...args)) });
  } catch (error) {
    post({ type: "done", task, error: describeError(error).slice(0, MAX_LOG_LENGTH) });
  }
}

/**
 * Reduces a value to a short primitive, which can always be sent to the page.
 * @param {unknown} value
 */
function portable(value) {
  if (value === null || ["undefined", "number", "boolean"].includes(typeof value)) return value;
  return (typeof value === "string" ? value : inspect(value)).slice(0, MAX_LOG_LENGTH);
}

/** @param {Input} input */
function handle(input) {
  if (input.type === "run") void run(input);
  else if (input.type === "reply") waitingConnections.get(input.connection)?.receive(input.node);
  else if (input.type === "refused") waitingConnections.get(input.connection)?.fail(new Error(input.error));
  else {
    const callback = callbacks.get(input.id);
    callbacks.delete(input.id);
    callback?.(input.value, input.error);
  }
}

/** @param {MessagePort} port */
export function serve(port) {
  postToPage = port.postMessage.bind(port);
  replaceGlobals();
  // A message to itself arrives after all promise callbacks, and a second one after any report of an unhandled rejection.
  const { port1, port2 } = new MessageChannel();
  port2.onmessage = () => port2.postMessage(0);
  port1.onmessage = () => postToPage({ type: "idle", isWaiting: waitingConnections.size > 0 });
  port.onmessage = ({ data }) => {
    now = data.now;
    turn = { messages: 0, characters: 0, clockReads: 0 };
    try {
      for (const input of data.inputs) handle(input);
    } catch (error) {
      reportUncaught(error);
    }
    port1.postMessage(0);
  };
}
