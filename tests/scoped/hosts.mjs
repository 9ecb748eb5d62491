// The databases that accept scoped tokens, behind one interface, and clients for them.
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isDeepStrictEqual } from "node:util";
import { createToken, revokeTokens } from "cachelet/http";
import { liveKey } from "cachelet/live";
import { connect } from "cachelet/remote";
import { openWebSocket } from "../../dist/client/core/websocket.js";
import { encodeCommands } from "../../dist/resp/codec.js";
import { root } from "../../scripts/shell.mjs";
import { freePort } from "../js/ports.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

export const SECRET = "a-secret-of-at-least-thirty-two-characters";

export function hostAt(port) {
  const http = `http://127.0.0.1:${port}`;
  return {
    port,
    http,
    url: `ws://127.0.0.1:${port}/`,
    revoke: (user) => revokeTokens(SECRET, user, http),
    async call(...args) {
      const headers = { authorization: `Bearer ${SECRET}` };
      const response = await fetch(http, { method: "POST", headers, body: JSON.stringify(args) });
      const { result, error } = await response.json();
      assert.equal(error, undefined);
      return result;
    },
  };
}

/** `cachelet serve`, which is restarted by killing it. */
export async function startServer([program, ...flags] = [process.execPath]) {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-scoped-"));
  const host = hostAt(await freePort());
  const options = `--port none --http-port ${host.port} --http-token ${SECRET} --appendonly yes --appendfsync always`;
  let child;
  async function start() {
    const args = [...flags, join(root, "dist/cli.js"), "serve", ...options.split(" ")];
    child = spawn(program, args, { cwd: directory, stdio: ["ignore", "ignore", "inherit"] });
    await until("the server runs", () => host.call("PING").catch(() => assert.equal(child.exitCode, null)));
  }
  const kill = () => Promise.all([once(child, "exit"), child.kill("SIGKILL")]);
  await start();
  return {
    ...host,
    restart: () => kill().then(start),
    close: () => kill().then(() => rmSync(directory, { recursive: true })),
  };
}

const WORKER = `
import unsafe from "workerd:unsafe";
import { CacheletObject, cluster } from "cachelet/durable-object";
import { revokeTokens } from "cachelet/http";

let wakes = 0;

export class Cache extends CacheletObject {
  wake = ++wakes;
  sql(query) {
    return this.ctx.storage.sql.exec(query).toArray();
  }
  erase() {
    return this.ctx.storage.deleteAll();
  }
}

export default {
  async fetch(request, env) {
    const token = env.CACHELET_TOKEN;
    const database = env.SHARDS ? cluster(env.CACHE, { shards: env.SHARDS, token }) : env.CACHE.getByName("main");
    const step = {
      wakes: () => wakes,
      hibernate: () => unsafe.evictAllDurableObjects(),
      restart: () => unsafe.abortAllDurableObjects(),
      sql: (query) => database.sql(query),
      erase: () => database.erase(),
      revoke: (user) => revokeTokens(token, user, database),
      reshard: (shards) => database.reshard(shards),
      status: () => database.status(),
    }[request.headers.get("step")];
    return step ? Response.json((await step(await request.json())) ?? null) : database.fetch(request);
  },
};
`;

/** A CacheletObject in workerd, or a cluster of them. */
export async function startObjects(shards = 0) {
  const worker = startWorker(await bundleWorker(WORKER), {
    durableObjects: { CACHE: "Cache" },
    compatibilityFlags: ["unsafe_module"],
    bindings: { CACHELET_TOKEN: SECRET, SHARDS: shards },
  });
  const host = hostAt(Number((await worker.ready).port));
  async function step(name, argument = null) {
    const response = await fetch(host.http, {
      method: "POST",
      headers: { step: name },
      body: JSON.stringify(argument),
    });
    const text = await response.text();
    assert.ok(response.ok, text);
    return JSON.parse(text);
  }
  async function reshard(count) {
    await step("reshard", count);
    await until("the slots have moved", async () => !(await step("status")).isBusy);
  }
  return {
    ...host,
    step,
    reshard: shards > 0 ? reshard : undefined,
    hibernate: () => step("hibernate"),
    restart: () => step("restart"),
    revoke: (user) => step("revoke", user),
    close: () => worker.dispose(),
  };
}

export const tokenFor = (user, options) =>
  createToken(SECRET, { user, read: [`{${user}}:*`], subscribe: [`{${user}}:*`], ...options });

let users = 0;

/** Connects a new user. Replace `page.issue` to change the result of the token function. */
export async function openPage(t, host, { expiresIn, ...options } = {}) {
  const user = `user${++users}`;
  const page = { user, tokens: 0, key: (name) => `{${user}}:${name}`, issue: () => tokenFor(user, { expiresIn }) };
  page.db = await connect(host.url, { token: () => (page.tokens++, page.issue()), ...options });
  t.after(() => page.db.close());
  page.follow = (name, read) => {
    const store = Object.assign(liveKey(page.db, page.key(name), { read }), { states: [] });
    store.stop = store.subscribe((state) => store.states.push(state));
    t.after(store.stop);
    return store;
  };
  return page;
}

/** Waits until a store has this value, and is neither stale nor failed. */
export async function shows(store, data) {
  const expected = { data, error: undefined, loading: false };
  await until(() => isDeepStrictEqual(store.get(), expected)).catch(() => assert.deepEqual(store.get(), expected));
}

/** A socket without the client's good manners. `text` is everything that it has received. */
export function rawSocket(t, host, protocol = "cachelet.scoped.1") {
  const raw = { text: "", isClosed: false };
  const socket = openWebSocket(host.url, [protocol], {
    message: (bytes) => (raw.text += Buffer.from(bytes).toString("latin1")),
    closed: () => (raw.isClosed = true),
  });
  t.after(socket.close);
  return Object.assign(raw, {
    write: socket.send,
    send: (...commands) => socket.send(encodeCommands(commands)),
    sees: (text) => until(`${text} arrives`, () => raw.text.includes(text), { intervalMs: 1 }),
    closes: () => until("the socket closes", () => raw.isClosed),
  });
}

export async function signedIn(t, host, token) {
  const raw = rawSocket(t, host);
  raw.send(["TOKEN", await token]);
  await raw.sees("ready");
  return raw;
}
