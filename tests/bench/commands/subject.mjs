// @ts-check
// A server under measurement, with one connection to it.
import { connect } from "node:net";
import { sleep } from "../../support/wait.mjs";
import { encode, FIXTURES, population } from "./workload.mjs";

/** Replies are not parsed. The echo of this word marks the end of a pipeline. */
const END = "end-of-pipeline";
const END_REQUEST = encode([["ECHO", END]]);

/** Bytes that are retained from the end of the replies. */
const TAIL_BYTES = 256;

export class Subject {
  #server;
  #socket;
  #size = 0;
  #fixtures = new Set();
  #tail = "";
  /** @type {{ resolve: (tail: string) => void, reject: (error: Error) => void } | undefined} */
  #waiting;

  /**
   * @param {string} name
   * @param {{ port: number, stop: () => unknown, processorTime: () => number | undefined }} server
   */
  constructor(name, server) {
    this.name = name;
    this.#server = server;
    const buffer = Buffer.alloc(1 << 20);
    const callback = (/** @type {number} */ length) => {
      this.#tail = (this.#tail + buffer.toString("latin1", Math.max(0, length - TAIL_BYTES), length)).slice(
        -TAIL_BYTES,
      );
      if (this.#tail.endsWith(`${END}\r\n`)) this.#waiting?.resolve(this.#tail);
      return true;
    };
    this.#socket = connect({ host: "127.0.0.1", port: server.port, noDelay: true, onread: { buffer, callback } })
      .on("error", (error) => this.#waiting?.reject(error))
      .on("close", () => this.#waiting?.reject(new Error(`${name} closed the connection`)));
  }

  /**
   * Sends a pipeline, and resolves with the end of its replies.
   * @param {Buffer} request
   * @returns {Promise<string>}
   */
  send(request) {
    return new Promise((resolve, reject) => {
      this.#tail = "";
      this.#waiting = { resolve, reject };
      this.#socket.cork();
      this.#socket.write(request);
      this.#socket.write(END_REQUEST, (error) => error && reject(error));
      this.#socket.uncork();
    });
  }

  /** Lets V8 optimize the code for sockets, which a few long pipelines would not do. */
  async warmUp() {
    const request = encode([
      ["SET", "page", "x".repeat(70_000)],
      ["GETDEL", "page"],
    ]);
    for (let round = 0; round < 5000; round++) await this.send(request);
  }

  /**
   * Creates the fixtures that are missing.
   * @param {string[]} fixtures
   * @param {number} size
   */
  async prepare(fixtures, size) {
    if (size !== this.#size) {
      await this.send(encode([["FLUSHALL"], ...population(size)]));
      this.#fixtures.clear();
      this.#size = size;
    }
    for (const name of fixtures) {
      if (!this.#fixtures.has(name)) await this.send(encode(FIXTURES[name](name, size)));
      this.#fixtures.add(name);
    }
  }

  /**
   * Milliseconds of CPU time for the measured commands, and for the whole round.
   * @param {Buffer[]} requests
   */
  async measure([before, measured, after]) {
    const first = this.#time();
    await this.send(before);
    const start = await this.#timeWhenIdle();
    await this.send(measured);
    const end = await this.#timeWhenIdle();
    await this.send(after);
    return { measured: end - start, total: end - first };
  }

  /**
   * Throws if the server has sent any error reply.
   * @param {string} title
   */
  async checkErrors(title) {
    const errors = (await this.send(encode([["INFO", "errorstats"]]))).match(/errorstat_.*/g);
    if (errors) throw new Error(`${this.name} replied with errors to ${title}: ${errors.join(", ")}`);
  }

  stop() {
    this.#socket.destroy();
    this.#server.stop();
  }

  #time() {
    const time = this.#server.processorTime();
    if (time === undefined) throw new Error("this benchmark reads CPU times from Linux's /proc");
    return time;
  }

  /** Linux updates a thread's time when it stops running. Waiting also includes memory that is freed in the background. */
  async #timeWhenIdle() {
    for (;;) {
      const time = this.#time();
      await sleep(1);
      if (this.#time() === time) return time;
    }
  }
}
