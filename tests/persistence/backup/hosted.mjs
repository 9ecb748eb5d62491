// Stand-ins for hosted services, on loopback in front of a real server: a RESP proxy and Upstash's REST API.
// Both record what they receive, and let a test replace replies.
import { once } from "node:events";
import { createServer as createHttpServer } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { createServer } from "node:net";
import { after } from "node:test";
import { Decoder } from "../../../dist/resp/codec.js";
import { FrameReader } from "../../../dist/resp/frames.js";
import { Link } from "../../clients/_redis.mjs";

const closers = [];
after(() => closers.forEach((close) => close()));

export async function listen(server) {
  const sockets = new Set();
  server.on("connection", (socket) => sockets.add(socket.on("error", () => {})));
  closers.push(() => {
    server.close();
    for (const socket of sockets) socket.destroy();
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return server.address().port;
}

async function openLink(port) {
  const link = await Link.open(port);
  closers.push(() => link.close());
  return link;
}

export const textOf = (bytes) => Buffer.from(bytes).toString();

/** The error with which Upstash refuses a command that it lacks. */
export const notAvailable = (name) => new Error(`ERR Command is not available: '${name}'`);

function encodeReply(reply) {
  if (reply instanceof Error) return [`-${reply.message}\r\n`];
  if (reply === null) return ["$-1\r\n"];
  if (Array.isArray(reply)) return [`*${reply.length}\r\n`, ...reply.flatMap(encodeReply)];
  if (reply instanceof Uint8Array) return [`$${reply.length}\r\n`, reply, "\r\n"];
  return [`${typeof reply === "string" ? "+" : ":"}${reply}\r\n`];
}

/** `intercept(words, forward)` returns the reply to each command. `commands` has the words of all of them. */
export async function startProxy(port, intercept = (_, forward) => forward()) {
  const commands = [];
  const server = createServer((socket) => {
    const link = openLink(port);
    let queue = Promise.resolve();
    const reader = new FrameReader((bytes, start, end) => {
      const decoder = new Decoder().reset(Uint8Array.from(bytes.subarray(start, end)));
      decoder.binary = true;
      const args = decoder.read();
      const words = args.map(textOf);
      commands.push(words);
      queue = queue.then(async () => {
        const reply = await intercept(words, async () => (await link).ask(...args));
        socket.write(Buffer.concat(encodeReply(reply).map((part) => Buffer.from(part))));
      });
    });
    socket.setNoDelay().on("data", (bytes) => reader.write(bytes));
  });
  const proxyPort = await listen(server);
  return { commands, port: proxyPort, url: `redis://127.0.0.1:${proxyPort}` };
}

function toBase64(reply) {
  if (Array.isArray(reply)) return reply.map(toBase64);
  if (typeof reply !== "string" && !(reply instanceof Uint8Array)) return reply;
  const bytes = Buffer.from(reply);
  return bytes.length === 2 && bytes.toString() === "OK" ? "OK" : bytes.toString("base64");
}

const tooLarge = (limit, actual) => `ERR max request size exceeded. Limit: ${limit} bytes, Actual: ${actual} bytes`;

/**
 * The pipeline route, with Base64 replies. `maxBytes` limits a request and each reply. `refuse(number, commands)` may
 * return the status and error for a whole request, and `intercept` is that of {@link startProxy}.
 */
export async function startUpstash(port, { token, maxBytes = Infinity, refuse, intercept, tls } = {}) {
  const link = await openLink(port);
  const commands = [];
  const requests = [];
  async function run(words) {
    commands.push(words);
    const forward = () => link.ask(...words);
    const reply = await (intercept ? intercept(words, forward) : forward());
    if (reply instanceof Error) return { error: reply.message };
    const item = { result: toBase64(words[0] === "TYPE" && reply === "ReJSON-RL" ? "json" : reply) };
    const { length } = JSON.stringify(item);
    return length > maxBytes ? { error: tooLarge(maxBytes, length) } : item;
  }
  async function answer(request) {
    const body = Buffer.concat(await request.toArray());
    const { url, headers } = request;
    requests.push({ url, headers });
    if (headers.authorization !== `Bearer ${token}`) return [401, { error: `WRONGPASS ${headers.authorization}` }];
    if (url !== "/pipeline" || headers["upstash-encoding"] !== "base64") return [400, { error: "ERR bad request" }];
    if (body.length > maxBytes) return [400, { error: tooLarge(maxBytes, body.length) }];
    const pipeline = JSON.parse(body.toString());
    const refusal = refuse?.(requests.length, pipeline.length);
    if (refusal) return [refusal[0], { error: refusal[1] }];
    return [200, await Promise.all(pipeline.map(run))];
  }
  const handle = async (request, response) => {
    const [status, body] = await answer(request);
    response.writeHead(status, { "content-type": "application/json" }).end(JSON.stringify(body));
  };
  const httpPort = await listen(tls ? createHttpsServer(tls, handle) : createHttpServer(handle));
  return { commands, requests, url: `${tls ? "https" : "http"}://127.0.0.1:${httpPort}` };
}
