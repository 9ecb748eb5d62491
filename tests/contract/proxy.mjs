// A loopback TCP proxy that loses, delays and redirects traffic on request.
import { once } from "node:events";
import { connect, createServer } from "node:net";

/** Returns a function that extracts the payloads from the bytes that a WebSocket client sends. */
function unmasker() {
  let held;
  return (bytes) => {
    // The first bytes are the upgrade request.
    held = held ? Buffer.concat([held, bytes]) : Buffer.alloc(0);
    const payloads = [];
    while (held.length >= 6) {
      const short = held[1] & 0x7f;
      const start = short === 127 ? 14 : short === 126 ? 8 : 6;
      if (held.length < start) break;
      const end = start + (short === 127 ? held.readUInt32BE(6) : short === 126 ? held.readUInt16BE(2) : short);
      if (held.length < end) break;
      const mask = held.subarray(start - 4, start);
      payloads.push(held.subarray(start, end).map((byte, at) => byte ^ mask[at & 3]));
      held = held.subarray(end);
    }
    return Buffer.concat(payloads);
  };
}

export class Proxy {
  port;
  /** The port that new connections lead to. */
  target;
  /** How many connections clients have opened. */
  connections = 0;
  /** How often a client has begun to send after hearing from the server. */
  roundTrips = 0;
  #server = createServer({ noDelay: true }, (socket) => this.#accept(socket));
  #links = new Set();
  /** The deliveries that wait while the proxy is frozen. */
  #held;
  #trap;
  #requests = "";

  static async start(target) {
    const proxy = new Proxy();
    proxy.target = target;
    await once(proxy.#server.listen(0, "127.0.0.1"), "listening");
    proxy.port = proxy.#server.address().port;
    return proxy;
  }

  #accept(client) {
    const server = connect({ port: this.target, host: "127.0.0.1", noDelay: true });
    const link = { client, server, isDead: false, onReply: undefined, hasReplied: true };
    this.connections++;
    const deliver = (step) => (this.#held ? this.#held.push(step) : link.isDead || step());
    this.#links.add(link);
    client.on("error", () => {});
    server.on("error", () => {});
    client.on("data", (bytes) => deliver(() => this.#forwardRequest(link, bytes)));
    server.on("data", (bytes) => deliver(() => (link.onReply ? link.onReply(bytes) : client.write(bytes))));
    server.on("data", () => (link.hasReplied = true));
    server.on("close", () => deliver(() => client.end()));
    client.on("close", () => {
      this.#links.delete(link);
      deliver(() => server.end());
    });
  }

  #forwardRequest(link, bytes) {
    const trap = this.#trap;
    link.decode ??= bytes.toString("latin1", 0, 5) === "GET /" ? unmasker() : (plain) => plain;
    const text = link.decode(bytes).toString("latin1").toUpperCase();
    this.#requests += text;
    if (link.hasReplied) this.roundTrips++;
    link.hasReplied = false;
    if (trap && text.includes(`\r\n${trap.command}`)) {
      this.#trap = undefined;
      const spring = () => {
        link.isDead = true;
        trap.resolve();
      };
      if (trap.lose === "request") return spring();
      link.onReply = (reply) => {
        if (trap.lose === "half of the reply") link.client.write(reply.subarray(0, reply.length >> 1));
        spring();
      };
    }
    link.server.write(bytes);
  }

  /**
   * Resolves once the next request with `command` has lost something. Its connection then carries nothing more.
   * @param {string} command
   * @param {"request" | "reply" | "half of the reply"} lose
   */
  intercept(command, lose) {
    return new Promise((resolve) => (this.#trap = { command, lose, resolve }));
  }

  /** How often clients have sent `command`. */
  count(command) {
    return this.#requests.split(`\r\n${command}\r\n`).length - 1;
  }

  /** Resolves when the clients have closed all connections that are open now. */
  closed() {
    return Promise.all(
      Array.from(this.#links, ({ client }) => new Promise((resolve) => client.once("close", resolve))),
    );
  }

  /** Closes every connection, and resolves when the clients have noticed. */
  async cut() {
    this.#trap = undefined;
    await Promise.all(
      [...this.#links].map((link) => {
        link.isDead = true;
        link.server.destroy();
        return new Promise((resolve) => link.client.end().once("close", resolve));
      }),
    );
  }

  /** Drops every connection without notifying its client, as a firewall does. New connections work. */
  abandon() {
    for (const link of this.#links) {
      link.isDead = true;
      link.server.destroy();
    }
  }

  /** Holds back all traffic, including that of new connections, until {@link thaw}. */
  freeze() {
    this.#held = [];
  }

  thaw() {
    const held = this.#held;
    this.#held = undefined;
    for (const step of held) step();
  }

  /** Stops reading from the server on the open connections, so that its buffers fill. Returns a function that resumes. */
  stall() {
    const servers = Array.from(this.#links, ({ server }) => server.pause());
    return () => servers.forEach((server) => server.resume());
  }

  close() {
    this.#server.close();
    for (const { client, server } of this.#links) {
      client.destroy();
      server.destroy();
    }
  }
}
