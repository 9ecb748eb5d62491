// @ts-check
// Runs concurrent calls of a learner's function against a real engine, on a simulated clock. It decides when each
// command arrives, can crash or stall a caller between any two commands, and records everything for the request view.
import { MAX_REPLY_CHARACTERS } from "../code/protocol.js";
import { createScene, HOP_MS, kindOf, shorten } from "../flow/scene.js";
import { textOf } from "../learn/replies.js";

/** @import { Input, Output } from "../code/protocol.js" */
/** @import { Sandbox } from "../code/sandbox.js" */
/**
 * @typedef {object} CallOptions
 * @property {number} [after] Milliseconds from now until the call starts.
 * @property {number} [crashAt] The caller crashes instead of making its nth command or service call.
 * @property {boolean} [crashInService] The caller crashes when it first calls the service.
 * @property {{ at: number, ms: number }} [stall] The nth command after its first service call is delayed.
 * @property {number} [serviceMs] The duration of its service calls.
 * @property {boolean} [serviceFails] Its service calls throw.
 *
 * @typedef {CallOptions & { name: string, sandbox: Sandbox, start: number, end?: number, value?: unknown,
 *   operations: number, firstServiceAt?: number, hasCrashed?: boolean }} Call
 * @typedef {{ call: Call, id: number, queue: (string | undefined)[] }} Connection Undefined in the queue closes it.
 * @typedef {{ name: string, node: string, ms: number, capacity?: number, respond: (argument: unknown) => unknown }} Service
 */

const MAX_COMMANDS = 10_000;
const MAX_EVENTS = 100_000;
const CALL_TIMEOUT_MS = 30_000;
/** The longest step of the clock while a call is running, which is the precision of blocking commands' timeouts. */
const TICK_MS = 100;
const SERVICE_ERROR = "The service failed";

/** The learner's code behaved incorrectly. */
export class Failure extends Error {}

/**
 * @param {unknown} condition
 * @param {string} message
 */
export function expect(condition, message) {
  if (!condition) throw new Failure(message);
}

/** Workers outlive a simulation, so the IDs of their tasks must not repeat. */
let lastTask = 0;

export class Simulation {
  /** Milliseconds since the start. */
  time = 0;
  scene = createScene([{ id: "Redis", column: 1 }]);
  /** Whether the point of a `crashAt` or `stall` was reached. */
  hasFaulted = false;
  /** @type {{ call: Call, argument: unknown, end: number }[]} */
  serviceCalls = [];
  /** @type {Service | undefined} */
  #service;
  /** @type {{ at: number, run: () => unknown }[]} In order. */
  #events = [];
  /** @type {Map<number, Call>} */
  #calls = new Map();
  /** @type {Map<string, Connection>} */
  #connections = new Map();
  #used = { commands: 0, events: 0, characters: 0 };
  #world;
  #sandboxes;
  #source;

  /**
   * @param {import("../learn/world.js").World} world
   * @param {Sandbox[]} sandboxes Calls alternate between them, so global variables cannot replace Redis.
   * @param {string} source
   */
  constructor(world, sandboxes, source) {
    this.#world = world;
    this.#sandboxes = sandboxes;
    this.#source = source;
    world.onProgramReply = (name, node) => {
      const connection = this.#connections.get(name);
      if (!connection || typeof node === "string") return;
      const { call, id } = connection;
      const text = textOf(node);
      this.#used.characters += text.length;
      this.#record("Redis", call.name, this.time, text, kindOf(node));
      this.schedule(
        HOP_MS,
        () => call.hasCrashed || this.#deliver(call.sandbox, { type: "reply", connection: id, node }),
      );
    };
  }

  /** @param {Service} service A function for the learner's code to call, such as a database query. */
  provide(service) {
    this.#service = service;
    this.scene.nodes.push({ id: service.node, column: 1, capacity: service.capacity });
  }

  /** @param {string} line A command of the test itself. */
  ask(line) {
    return textOf(this.#world.ask(line));
  }

  /** @param {string} text */
  note(text) {
    this.scene.notes.push({ at: this.time, text });
  }

  /**
   * @param {number} ms
   * @param {() => unknown} run
   */
  schedule(ms, run) {
    const at = this.time + ms;
    this.#events.splice(this.#events.findLastIndex((event) => event.at <= at) + 1, 0, { at, run });
  }

  /**
   * Schedules a call of the learner's function. Its result is available after `settle()`.
   * @param {string} entry
   * @param {unknown[]} args
   * @param {CallOptions} [options]
   */
  call(entry, args, options = {}) {
    const number = this.#calls.size + 1;
    const task = ++lastTask;
    const { after = 0 } = options;
    const sandbox = this.#sandboxes[number % this.#sandboxes.length];
    /** @type {Call} */
    const call = { ...options, name: `Client ${number}`, sandbox, start: this.time + after, operations: 0 };
    this.#calls.set(task, call);
    this.schedule(after, () => {
      this.scene.nodes.push({ id: call.name, column: 0 });
      this.#setStatus(call, "running", `calls ${entry}(${args.map((arg) => JSON.stringify(arg))})`);
      return this.#deliver(sandbox, {
        type: "run",
        task,
        source: this.#source,
        entry,
        args,
        seed: number,
        services: this.#service ? [this.#service.name] : [],
      });
    });
    return call;
  }

  /** Runs until every call has returned or crashed, and its commands have arrived. */
  async settle() {
    for (;;) {
      const open = [...this.#calls.values()].filter(({ end }) => end === undefined);
      if (open.length === 0 && [...this.#connections.values()].every(({ queue }) => queue.length === 0)) return;
      const late = open.find(({ start }) => this.time - start > CALL_TIMEOUT_MS);
      expect(!late, `${late?.name} was still waiting after ${CALL_TIMEOUT_MS / 1000} seconds.`);
      const used = this.#used;
      expect(
        used.commands <= MAX_COMMANDS && ++used.events + this.#events.length <= MAX_EVENTS,
        "The code sent too many commands or retried too often. Wait between attempts with await sleep(50), and make sure that the loop ends.",
      );
      expect(used.characters <= MAX_REPLY_CHARACTERS, "The code transferred too much data.");
      const next = this.#events[0]?.at ?? Infinity;
      if (next <= this.time) await this.#events.shift()?.run();
      else {
        const before = Math.floor(this.time);
        this.time = open.some(({ start }) => start <= this.time) ? Math.min(next, this.time + TICK_MS) : next;
        this.#world.pass(Math.floor(this.time) - before);
      }
    }
  }

  /** @type {(from: string, to: string, start: number, label: string, kind: import("../flow/scene.js").Kind) => void} */
  #record = (from, to, start, label, kind) => {
    this.scene.messages.push({ from, to, start, end: start + HOP_MS, label: shorten(label), kind });
  };

  /** @type {(call: Call, status: string, text: string) => void} */
  #setStatus = ({ name, hasCrashed }, status, text) => {
    this.scene.notes.push({ at: this.time, node: name, status, isDown: hasCrashed, text: `${name} ${text}` });
  };

  /**
   * @param {Sandbox} sandbox
   * @param {Input} input
   */
  async #deliver(sandbox, input) {
    for (const output of await sandbox.exchange([input], this.#world.now)) this.#apply(sandbox, output);
  }

  /**
   * @param {Sandbox} sandbox
   * @param {Output} output
   */
  #apply(sandbox, output) {
    // The worker ignores a timer that it has cancelled.
    if (output.type === "timer")
      return this.schedule(output.ms, () => this.#deliver(sandbox, { type: "return", id: output.id }));
    const name = "connection" in output ? `worker${this.#sandboxes.indexOf(sandbox)}/${output.connection}` : "";
    if (output.type === "close") return this.#enqueue(name, undefined);
    const call = "task" in output && this.#calls.get(output.task);
    if (!call || call.hasCrashed) return;
    if (output.type === "send") {
      if (!this.#connections.has(name)) this.#connections.set(name, { call, id: output.connection, queue: [] });
      for (const line of output.lines) this.#enqueue(name, line);
    } else if (output.type === "call") this.#callService(call, output.id, output.argument);
    else if (output.type === "done") {
      const { value, error } = output;
      Object.assign(call, { end: this.time, value });
      this.#setStatus(
        call,
        error ? "failed" : "done",
        error ? "throws an error" : `returns ${shorten(JSON.stringify(value) ?? "nothing")}`,
      );
      expect(!error || call.serviceFails, `${call.name} threw ${error}`);
    }
  }

  /**
   * @param {string} name
   * @param {string | undefined} line
   */
  #enqueue(name, line) {
    const connection = this.#connections.get(name);
    if (connection?.queue.push(line) === 1) this.schedule(HOP_MS, () => this.#arrive(name, connection));
  }

  /**
   * Runs a connection's next command. Other clients get a turn before the one after it, because pipelines are not atomic.
   * @param {string} name
   * @param {Connection} connection
   */
  #arrive(name, connection) {
    const { call, queue } = connection;
    const { stall, firstServiceAt = Infinity } = call;
    if (stall && queue[0] && call.operations + 1 - firstServiceAt === stall.at) {
      call.stall = undefined;
      this.hasFaulted = true;
      this.#setStatus(call, "stalled", `stalls for ${stall.ms / 1000} seconds`);
      this.schedule(stall.ms, () => this.#arrive(name, connection));
      return;
    }
    const line = queue.shift();
    if (line === undefined) this.#world.interrupt(name);
    else if (this.#survives(call)) {
      this.#used.commands++;
      this.#used.characters += line.length;
      this.#record(call.name, "Redis", this.time - HOP_MS, line, "request");
      this.#world.pipeline(name, [line]);
      expect(!this.#world.isBusy, `${call.name} keeps Redis busy. Look for an endless loop in its Lua script.`);
    }
    if (queue.length > 0) this.schedule(0, () => this.#arrive(name, connection));
  }

  /**
   * Counts an operation, and crashes the caller if it is due to.
   * @param {Call} call
   */
  #survives(call) {
    if (++call.operations === call.crashAt) {
      call.hasCrashed = true;
      this.hasFaulted ||= !call.crashInService;
      call.end = this.time;
      this.#setStatus(call, "crashed", "crashes");
      for (const [name, connection] of this.#connections) if (connection.call === call) this.#world.interrupt(name);
    }
    return !call.hasCrashed;
  }

  /**
   * @param {Call} call
   * @param {number} id
   * @param {unknown} argument
   */
  #callService(call, id, argument) {
    if (call.crashInService) call.crashAt = call.operations + 1;
    if (!this.#service || !this.#survives(call)) return;
    const { name, node, ms, capacity = Infinity, respond } = this.#service;
    call.firstServiceAt ??= call.operations;
    const freeAt = this.serviceCalls.at(-capacity)?.end ?? 0;
    const end = Math.max(this.time + HOP_MS, freeAt) + (call.serviceMs ?? ms);
    this.serviceCalls.push({ call, argument, end });
    this.#used.commands++;
    this.#record(call.name, node, this.time, `${name}(${JSON.stringify(argument) ?? ""})`, "query");
    this.schedule(end - this.time, () => {
      const error = call.serviceFails ? SERVICE_ERROR : undefined;
      const value = error ? undefined : respond(argument);
      this.#record(node, call.name, this.time, error ?? String(value ?? "done"), error ? "error" : "reply");
      this.schedule(HOP_MS, () => call.hasCrashed || this.#deliver(call.sandbox, { type: "return", id, value, error }));
    });
  }
}
