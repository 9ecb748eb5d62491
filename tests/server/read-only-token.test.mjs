// The read-only token on each kind of server. tests/js/suite/rest-read-only.mjs covers the rule itself.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { connect } from "cachelet/remote";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { folder } from "../clients/_redis.mjs";
import { freePort, Raw, startServer } from "../clients/_server.mjs";
import { BINARY, frame, Peer } from "../clients/_websocket.mjs";

const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";
const LIST_KEYS = ["EVAL_RO", "return redis.call('KEYS', '*')", 0];

/** Returns a REST request's result, or the first word of its error. @param {string} url @param {string | undefined} token */
async function rest(url, token, /** @type {(string | number)[]} */ ...command) {
  const headers = token ? { authorization: `Bearer ${token}` } : {};
  const { result, error } = await (await fetch(url, { method: "POST", headers, body: JSON.stringify(command) })).json();
  return error ? (/NOPERM|ACL failure|no token is configured|WRONGPASS/.exec(error)?.[0] ?? error) : result;
}

/** Opens a WebSocket. Its function sends an inline command, and returns the reply's first line. @param {number} port */
async function socketTo(/** @type {import("node:test").TestContext} */ t, port, path = "/") {
  const peer = await Peer.open(port, { path });
  t.after(() => peer.socket.destroy());
  return async (/** @type {string} */ line) => {
    peer.send(frame(BINARY, `${line}\r\n`));
    return String((await peer.read()).payload).split("\r\n")[0];
  };
}

/** Asserts that a WebSocket can read, and cannot regain write access. @param {(line: string) => Promise<string>} send */
async function assertReadOnly(send) {
  for (const line of ["PING", "RESET", "AUTH default any", "HELLO 2 AUTH default any", "SELECT 1"]) {
    assert.doesNotMatch(await send(line), /^-/);
    assert.equal(await send("EXISTS a"), ":0");
    for (const refused of ["SET a 1", "KEYS *", "MONITOR", "SYNC", "CLIENT TRACKING ON BCAST"])
      assert.match(await send(refused), /^-NOPERM /, `${refused} after ${line}`);
  }
}

for (const [runtime, runner] of Object.entries({ Node: [process.execPath], Deno: [deno, "run", "-A"] })) {
  test(`${runtime}: with only a read-only token, the HTTP port requires it and refuses writes`, async (t) => {
    const aclFile = join(folder(), "users.acl");
    writeFileSync(aclFile, "user default on nopass ~* &* +@all\n");
    const server = await startServer({ runner, args: ["--http-read-only-token", "read", "--aclfile", aclFile] });
    t.after(() => server.stop());
    const [tcp, send] = [await Raw.open(server.port), await socketTo(t, server.httpPort, "/?_token=read")];
    t.after(() => tcp.close());
    assert.equal(await tcp.call("SET", "key", "value"), "OK");
    assert.equal(await tcp.call("ACL", "SETUSER", "default", "+@all"), "OK");
    assert.equal(await tcp.call("ACL", "LOAD"), "OK");
    await assertReadOnly(send);
    for (const token of [undefined, "other"]) assert.equal(await rest(server.url, token, "GET", "key"), "WRONGPASS");
    assert.equal((await Peer.open(server.httpPort)).status, 401);
    assert.equal(await rest(server.url, "read", "GET", "key"), "value");
    assert.equal(await rest(server.url, "read", "DEL", "key"), "NOPERM");
    assert.equal(await rest(server.url, "read", ...LIST_KEYS), "ACL failure");
    const url = `ws://127.0.0.1:${server.httpPort}/`;
    await assert.rejects(connect(url, { token: "other" }), /WRONGPASS/);
    const client = await connect(url, { token: "read" });
    assert.equal(await client.get("key"), "value");
    await assert.rejects(client.del("key"), /NOPERM/);
    await client.close();
    await tcp.call("CONFIG", "SET", "requirepass", "password");
    assert.equal(await rest(server.url, "password", "DEL", "key"), 1);
    assert.equal(await rest(server.url, "read", ...LIST_KEYS), "ACL failure");
    assert.equal(await rest(server.url, undefined, "GET", "key"), "WRONGPASS");
  });
}

test("every worker thread enforces the token", async (t) => {
  const server = await startServer({ workers: 2, args: ["--dir", folder(), "--http-read-only-token", "read"] });
  t.after(() => server.stop());
  for (const port of [server.httpPort, server.httpPort + 1]) {
    assert.equal(await rest(`http://127.0.0.1:${port}`, undefined, "FLUSHALL"), "WRONGPASS");
    assert.equal(await rest(`http://127.0.0.1:${port}`, "read", ...LIST_KEYS), "ACL failure");
  }
});

test("a Durable Object enforces the token, with or without another one", async (t) => {
  const source = `
    import { CacheletObject } from "cachelet/durable-object";
    export class Unset extends CacheletObject { readOnlyToken = "read"; }
    export class Open extends Unset { token = null; }
    export class Guarded extends Unset { token = "full"; }
    export default { fetch: (request, env) => env[new URL(request.url).searchParams.get("class")].getByName("one").fetch(request) };`;
  const port = await freePort();
  const durableObjects = { Unset: "Unset", Open: "Open", Guarded: "Guarded" };
  const worker = startWorker(await bundleWorker(source), { port, durableObjects });
  t.after(() => worker.dispose());
  await worker.ready;
  for (const [name, anonymous] of Object.entries({
    Unset: "no token is configured",
    Open: "NOPERM",
    Guarded: "WRONGPASS",
  })) {
    const url = `http://127.0.0.1:${port}/?class=${name}`;
    assert.equal(await rest(url, "read", "GET", "a"), null);
    assert.equal(await rest(url, "read", "SET", "a", 1), "NOPERM");
    assert.equal(await rest(url, "read", ...LIST_KEYS), "ACL failure");
    assert.equal(await rest(url, undefined, "SET", "a", 1), anonymous);
  }
  assert.equal((await Peer.open(port, { path: "/?class=Unset&_token=read" })).status, 503);
  await assertReadOnly(await socketTo(t, port, "/?class=Open"));
});
