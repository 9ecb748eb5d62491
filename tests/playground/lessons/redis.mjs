// Runs a lesson on redis-server. A lesson's checks are synchronous, so a worker thread (servers.mjs) owns the sockets,
// and this thread blocks until it responds.
import { MessageChannel, receiveMessageOnPort, Worker } from "node:worker_threads";
import { splitLine } from "../../../dist/resp/split.js";
import { nodeReader } from "../../../dist/resp/nodes.js";
import { encodeCommand } from "../../../dist/resp/codec.js";
import { Machine } from "../../../www/learn/machine.js";
import { textOf } from "../../../www/learn/replies.js";

/** The handle of the worker thread. */
export class Servers {
  #signal = new Int32Array(new SharedArrayBuffer(4));

  constructor() {
    const { port1, port2 } = new MessageChannel();
    this.port = port1;
    this.worker = new Worker(new URL("servers.mjs", import.meta.url), {
      workerData: { port: port2, signal: this.#signal },
      transferList: [port2],
    });
  }

  /** Calls a function of servers.mjs, and returns its result. */
  call(name, ...args) {
    Atomics.store(this.#signal, 0, 0);
    this.port.postMessage([name, ...args]);
    // The notification for the previous call can arrive this late.
    while (Atomics.load(this.#signal, 0) === 0) Atomics.wait(this.#signal, 0, 0);
    const { error, value } = receiveMessageOnPort(this.port).message;
    if (error) throw new Error(error);
    return value;
  }

  async end() {
    this.call("stop");
    await this.worker.terminate();
  }
}

const nodesOf = (bytes) => {
  const nodes = [];
  nodeReader((node) => nodes.push(node)).write(bytes);
  return nodes;
};

export class Redis extends Machine {
  /** @param {Servers} servers */
  constructor(servers, { server } = {}) {
    super();
    this.servers = servers;
    servers.call("start", server);
  }

  stateOf() {
    return { db: 0, tx: false };
  }

  ask(line) {
    return nodesOf(this.servers.call("ask", encodeCommand(splitLine(line)).slice()))[0];
  }

  send(console, lines) {
    const requests = [...lines].map((words) => encodeCommand(words).slice());
    for (const [name, bytes] of this.servers.call("send", console, requests))
      for (const node of nodesOf(bytes)) this.receive(name, node, false);
  }

  pass(ms) {
    this.servers.call("pass", ms / 1000);
  }

  crash() {
    this.servers.call("crash");
  }

  /** Reads the effects from the AOF. Each command is one unit, and so is everything between MULTI and EXEC. */
  note() {
    let unit;
    for (const node of nodesOf(this.servers.call("logged"))) {
      const text = textOf(node);
      if (/^select /i.test(text)) continue;
      if (/^multi$/i.test(text)) unit = [];
      else if (/^exec$/i.test(text)) {
        this.#add(unit);
        unit = undefined;
      } else if (unit) unit.push({ text });
      else this.#add([{ text }]);
    }
  }

  #add(effects) {
    if (effects.length > 0) this.units.push({ number: this.units.length + 1, effects });
  }

  close() {
    if (this.isClosed) return;
    this.isClosed = true;
    this.servers.call("stop");
  }
}
