// @ts-check
// Runs concurrent calls of a learner's function against a real engine, on a simulated clock. It decides when each
// command arrives, can crash or stall a caller between any two commands, and records everything in a trace.
import { MAX_REPLY_CHARACTERS } from "../code/protocol.js";
import { CodeError } from "../code/sandbox.js";
import { syntaxError } from "../code/syntax.js";
import { HOP_MS } from "../flow/scene.js";
import { textOf } from "../learn/replies.js";
import { duration, expect, Failure, show } from "./failure.js";
import { describeCommand, shorten, Trace } from "./trace.js";

/** @import { Input, Output } from "../code/protocol.js" */
/** @import { Sandbox } from "../code/sandbox.js" */
/** @import { TraceEvent } from "./trace.js" */
/**
 * @typedef {object} CallOptions
 * @property {number} [after] Milliseconds from now until the call starts.
 * @property {number} [crashAt] The caller crashes instead of making its nth command or service call.
 * @property {boolean} [crashInService] The caller crashes when it first calls the service.
 * @property {{ at: number, ms: number, isBeforeService?: boolean }} [stall] Delays the nth command after its first
 *   service call, or with `isBeforeService` the nth of the commands before it.
 * @property {number} [serviceMs] The duration of its service calls.
 * @property {boolean} [serviceFails] Its service calls throw.
 *
 * @typedef {CallOptions & { name: string, sandbox: Sandbox, start: number, end?: number, value?: unknown,
 *   operations: number, firstServiceAt?: number, hasCrashed?: boolean, hasThrown?: boolean,
 *   lastCommand?: TraceEvent, streak: number }} Call
 *   `streak` counts its commands since it last paused.
 * @typedef {{ call: Call, id: number, queue: (string | undefined)[] }} Connection Undefined in the queue closes it.
 * @typedef {{ name: string, node: string, ms: number, capacity?: number, respond: (argument: unknown) => unknown }} Service
 */

const MAX_COMMANDS = 10_000;
/** Catches a loop that never pauses long before it reaches MAX_COMMANDS, which takes seconds. */
const MAX_STREAK = 150;
const MAX_EVENTS = 100_000;
const CALL_TIMEOUT_MS = 30_000;
/** The longest step of the clock while a call is running, which is the precision of blocking commands' timeouts. */
const TICK_MS = 100;
const SERVICE_ERROR = "The service failed";
/** Code may pass on the error of a service, or wrap it. These errors are its own. */
const BUG = /^(?:Reference|Reply|Type)Error/;

/** Workers outlive a simulation, so the IDs of their tasks must not repeat. */
let lastTask = 0;

/**
 * Whether a call's next command is the one that stalls.
 * @param {Call} call
 */
function isStallDue({ stall, operations, firstServiceAt }) {
  if (stall?.isBeforeService) return firstServiceAt === undefined && operations + 1 === stall.at;
  return firstServiceAt !== undefined && operations + 1 - firstServiceAt === stall?.at;
}

export class Simulation {
  /** Milliseconds since the start. */
  time = 0;
  /** Whether the point of a `crashAt` or `stall` was reached. */
  hasFaulted = false;
  /** @type {{ call: Call, argument: unknown, end: number, event: TraceEvent }[]} */
  serviceCalls = [];
  /** Lets a scenario act between any two commands. */
  beforeCommand = () => {};
  /** @type {(call: Call) => import("./failure.js").Diagnosis | undefined} Lets a scenario say why a call never ends. */
  explainHang = () => undefined;
  /** @type {{ name: string, event: TraceEvent } | undefined} The command that Redis is running, and its connection. */
  #running;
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
    this.trace = new Trace(world);
    this.#sandboxes = sandboxes;
    this.#source = source;
    world.onProgramReply = (name, node) => {
      const connection = this.#connections.get(name);
      if (!connection || typeof node === "string") return;
      const { call, id } = connection;
      const text = textOf(node);
      this.#used.characters += text.length;
      const reply = shorten("items" in node ? `[${node.items.map(textOf).join(", ")}]` : text);
      const isError = node.type === "error";
      if (this.#running?.name === name) Object.assign(this.#running.event, { reply, isError });
      else this.trace.add({ at: this.time, kind: "reply", node: call.name, peer: "Redis", text: reply, isError });
      this.schedule(
        HOP_MS,
        () => call.hasCrashed || this.#deliver(call.sandbox, { type: "reply", connection: id, node }),
      );
    };
  }

  /** @param {Service} service A function for the learner's code to call, such as a database query. */
  provide(service) {
    this.#service = service;
  }

  /** @param {string} line A command of the test itself. */
  ask(line) {
    return textOf(this.#world.ask(line));
  }

  /**
   * @param {string} node
   * @param {string} text
   * @param {TraceEvent["kind"]} [kind]
   */
  note(node, text, kind = "note") {
    return this.trace.add({ at: this.time, kind, node, text });
  }

  /**
   * Changes the data with a command of the test itself, which the trace shows as a note.
   * @param {string} line
   * @param {string} text
   * @param {TraceEvent["kind"]} [kind]
   */
  intervene(line, text, kind = "note") {
    this.trace.observe({ at: this.time, kind, node: "Redis", text }, () => this.ask(line));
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
    const call = { ...options, name: `Client ${number}`, sandbox, start: this.time + after, operations: 0, streak: 0 };
    this.#calls.set(task, call);
    this.schedule(after, () => {
      this.note(call.name, `${entry}(${args.map(show)})`, "start");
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
      if (late)
        throw new Failure(`${late.name} was still waiting after ${CALL_TIMEOUT_MS / 1000} seconds.`, {
          cause:
            late.lastCommand && late.lastCommand.reply === undefined
              ? "A blocking command waits for data that never arrives."
              : "The code waits for something that never happens.",
          moment: late.lastCommand,
          clients: [late.name],
          ...this.explainHang(late),
        });
      const used = this.#used;
      expect(
        used.commands <= MAX_COMMANDS && ++used.events + this.#events.length <= MAX_EVENTS,
        "The code sent too many commands.",
        { cause: "A loop retries too often, or never ends." },
      );
      expect(used.characters <= MAX_REPLY_CHARACTERS, "The code transferred too much data.");
      const next = this.#events[0]?.at ?? Infinity;
      if (next <= this.time) await this.#events.shift()?.run();
      else {
        const before = Math.floor(this.time);
        this.time = open.some(({ start }) => start <= this.time) ? Math.min(next, this.time + TICK_MS) : next;
        this.#world.pass(Math.floor(this.time) - before);
        this.trace.expire();
      }
    }
  }

  /**
   * @param {Sandbox} sandbox
   * @param {Input} input
   */
  async #deliver(sandbox, input) {
    const outputs = await sandbox.exchange([input], this.#world.now).catch((error) => {
      throw error instanceof CodeError ? new Failure(error.message) : error;
    });
    for (const output of outputs) this.#apply(sandbox, output);
  }

  /**
   * @param {Sandbox} sandbox
   * @param {Output} output
   */
  #apply(sandbox, output) {
    if (output.type === "invalid") throw syntaxError(this.#source, output);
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
      Object.assign(call, { end: this.time, value, hasThrown: Boolean(error) });
      const outcome = value === undefined ? "returns" : `returns ${shorten(show(value))}`;
      const end = this.note(call.name, error ? "throws an error" : outcome, "end");
      const moment = call.lastCommand?.isError ? call.lastCommand : end;
      expect(!error || (call.serviceFails && !BUG.test(error)), `${call.name} threw ${error}`, { moment });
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
    const { stall } = call;
    if (stall && queue[0] && isStallDue(call)) {
      call.stall = undefined;
      this.hasFaulted = true;
      this.note(call.name, `stalls for ${duration(stall.ms)}`, "stall");
      this.schedule(stall.ms, () => this.#arrive(name, connection));
      return;
    }
    const line = queue.shift();
    if (line === undefined) this.#world.interrupt(name);
    else if (this.#survives(call)) this.#execute(name, call, line);
    if (queue.length > 0) this.schedule(0, () => this.#arrive(name, connection));
  }

  /**
   * @param {string} name The connection.
   * @param {Call} call
   * @param {string} line
   */
  #execute(name, call, line) {
    this.beforeCommand();
    this.#used.commands++;
    this.#used.characters += line.length;
    /** @type {TraceEvent} */
    const event = { at: this.time, kind: "command", node: call.name, peer: "Redis", text: describeCommand(line) };
    const hasPaused = this.time - (call.lastCommand?.at ?? 0) > 2 * HOP_MS;
    call.streak = hasPaused ? 1 : call.streak + 1;
    call.lastCommand = event;
    this.#running = { name, event };
    this.trace.observe(event, () => this.#world.pipeline(name, [line]));
    this.#running = undefined;
    expect(!this.#world.isBusy, `${call.name} keeps Redis busy, so no other client gets a reply.`, {
      cause: "Its Lua script has an endless loop.",
      moment: event,
    });
    expect(call.streak < MAX_STREAK, `${call.name} sent ${MAX_STREAK} commands without a pause.`, {
      cause: "A loop never ends, or retries without waiting between attempts, which floods Redis.",
      moment: event,
    });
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
      this.note(call.name, "crashes", "crash");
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
    const text = shorten(`${name}(${argument === undefined ? "" : show(argument)})`);
    const event = this.trace.add({ at: this.time, kind: "service", node: call.name, peer: node, text });
    this.serviceCalls.push({ call, argument, end, event });
    this.#used.commands++;
    this.schedule(end - this.time, () => {
      const error = call.serviceFails ? SERVICE_ERROR : undefined;
      const value = error ? undefined : respond(argument);
      const reply = error ? "error" : String(value ?? "done");
      this.trace.add({
        at: this.time,
        kind: "reply",
        node: call.name,
        peer: node,
        text: reply,
        isError: Boolean(error),
      });
      this.schedule(HOP_MS, () => call.hasCrashed || this.#deliver(call.sandbox, { type: "return", id, value, error }));
    });
  }
}
