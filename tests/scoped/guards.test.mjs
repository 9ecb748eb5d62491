// The checks and limits for untrusted clients. They are the same code on every platform, so an in-process server suffices.
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { open } from "cachelet";
import { createToken, revokeTokens } from "cachelet/http";
import { connect } from "cachelet/remote";
import { serve } from "cachelet/server";
import { root } from "../../scripts/shell.mjs";
import { sleep, until } from "../support/wait.mjs";
import { hostAt, openPage, rawSocket, SECRET, shows, signedIn, tokenFor } from "./hosts.mjs";

async function start(t, serverOptions, options) {
  const db = await open(options);
  const server = await serve(db, { port: "none", httpPort: "any", httpToken: SECRET, ...serverOptions });
  t.after(() => server.close().then(() => db.close()));
  return { db, ...hostAt(server.http[0].port) };
}

/** Stops the clock, so that a slow machine does not refill a rate. */
function freezeTime(t) {
  const { now } = Date;
  const clock = { now: now() };
  Date.now = () => clock.now;
  t.after(() => (Date.now = now));
  return clock;
}

test("each command of the table is refused, unless the manual lists it and its key is in the scope", async (t) => {
  const manual = readFileSync(join(root, "docs/live-reference.md"), "utf8");
  const allowed = new Set(
    /Allowed commands.*?\n\n/s
      .exec(manual)[0]
      .toLowerCase()
      .match(/(?<=`)[a-z.]+(?=`)/g),
  );
  const commands = JSON.parse(readFileSync(join(root, "js/generated/commands.json"), "utf8"));
  const raw = await signedIn(t, await start(t), createToken(SECRET, { read: ["own"], subscribe: ["own"] }));
  for (const { name, arity, container, flags, feature } of commands) {
    if (container && arity !== -1) continue;
    const words = name.split("|");
    const run = async (key) => {
      const count = name === "unsubscribe" ? 1 : Math.abs(arity) - words.length;
      raw.text = "";
      raw.send([...words, ...Array(count).fill(key)], ["PING", "end"]);
      await raw.sees("\nend");
      return raw.text;
    };
    if (!allowed.delete(name))
      assert.match(await run("own"), feature === "sentinel" ? /^-ERR unknown/ : /^-(?:EXECABORT .*)?NOPERM/, name);
    else {
      assert.doesNotMatch(await run("own"), /NOPERM/, name);
      if (name !== "ping" && name !== "unsubscribe") assert.match(await run("other"), /^-NOPERM/, name);
      assert.ok(!flags.includes("write") && !flags.includes("blocking"), name);
    }
  }
  assert.deepEqual([...allowed], []);
});

test("an ID cannot widen a scope", async (t) => {
  const host = await start(t);
  for (const id of ["*", "a*", "[a-z]", "?", "\\a"]) {
    const db = await connect(host.url, {
      token: await createToken(SECRET, { read: [`user:${id}:*`, { exact: `cart:${id}` }] }),
    });
    t.after(() => db.close());
    assert.equal(await db.exists(`user:${id}:x`, `cart:${id}`), 0);
    for (const key of ["user:a:x", "cart:a", `cart:${id}x`]) await assert.rejects(db.get(key), { code: "NOPERM" });
  }
  for (const user of ["*", "a*", "a:*"])
    await assert.rejects(createToken(SECRET, { user, read: [`cart:${user}`] }), /ambiguous/);
});

test("an ID with the separator cannot name another user's keys", async (t) => {
  const user = "ada:orders";
  for (const entry of [`user:${user}:*`, `user:${user}:cart`])
    for (const option of ["read", "subscribe"])
      await assert.rejects(createToken(SECRET, { user, [option]: [entry] }), /ambiguous.*encodeURIComponent/);
  await assert.rejects(createToken(SECRET, { user: "a}:b", read: ["user:{a}:b}:*"] }), /ambiguous/);

  const read = [`user:${encodeURIComponent(user)}:*`, `user:{${user}}:*`, { prefix: `chosen:${user}:` }];
  const db = await connect((await start(t)).url, { token: await createToken(SECRET, { user, read }) });
  t.after(() => db.close());
  assert.equal(await db.exists("user:ada%3Aorders:1", "user:{ada:orders}:1", "chosen:ada:orders:1"), 0);
  await assert.rejects(db.get("user:ada:orders:1"), { code: "NOPERM" });
});

test("createToken() checks its arguments, and a short secret still serves everything else", async (t) => {
  for (const [options, message] of [
    [{ user: undefined }, /user must/],
    [{ read: "a" }, /array/],
    [{ read: ["\ud800:*"] }, /Unicode/],
    [{ read: ["x".repeat(4_000)] }, /limit/],
    [{ expiresIn: "25h" }, /24 hours/],
  ])
    await assert.rejects(tokenFor("a", options), message);
  await assert.rejects(createToken("short", { read: ["a"] }), /32 characters/);
  const { url } = await start(t, { httpToken: "short" });
  await assert.rejects(connect(url, { token: await tokenFor("a") }), /32 characters/);
  await (await connect(url, { token: "short" })).close();
});

test("a token with any changed character is refused", async (t) => {
  const host = await start(t);
  const token = await tokenFor("a");
  for (let at = 0; at < token.length; at++) {
    const raw = rawSocket(t, host);
    raw.send(["TOKEN", token.slice(0, at) + (token[at] === "1" ? "2" : "1") + token.slice(at + 1)]);
    await raw.sees("invalid");
    raw.send(["GET", "{a}:x"]);
    await raw.sees("NOAUTH");
  }
});

test("no push reveals another key", async (t) => {
  const host = await start(t, {}, { config: { "notify-keyspace-events": "KEA" } });
  const raw = await signedIn(t, host, createToken(SECRET, { read: ["own"], subscribe: [{ prefix: "" }] }));
  host.db.set("hidden", "hidden");
  raw.send(
    ["FOLLOW", "own", "GET"],
    ["FOLLOW", "hidden"],
    ["FOLLOW", "own", "MGET", "hidden"],
    ["FOLLOW", "own", "GET", "hidden"],
  );
  raw.send(
    ...["__keyevent@0__:set", "__keyspace@0__:hidden", "__redis__:invalidate"].map((name) => ["SUBSCRIBE", name]),
    ["PING"],
  );
  await raw.sees("PONG");
  host.db.mset({ hidden: "hidden", own: "visible" });
  await raw.sees("visible");
  assert.doesNotMatch(raw.text, /hidden/);
  assert.equal(raw.text.match(/NOPERM/g).length, 4);
});

test("a renewal with another scope ends the connection before anything is sent", async (t) => {
  const host = await start(t);
  const clock = freezeTime(t);
  const raw = await signedIn(t, host, tokenFor("a"));
  raw.send(["FOLLOW", "{a}:x", "GET"], ["PING"]);
  await raw.sees("PONG");
  clock.now += 15 * 60_000;
  host.db.set("{a}:x", "private");
  await raw.sees("expired");
  raw.send(["TOKEN", await tokenFor("b")]);
  await raw.closes();
  assert.doesNotMatch(raw.text, /private|changed/);
});

test("an oversized reply evicts nothing", async (t) => {
  const host = await start(t, {}, { memoryLimit: "32mb", config: { maxmemory: 0, "maxmemory-policy": "allkeys-lru" } });
  host.db.setrange("string", 6 << 20, "x");
  host.db.hset("hash", "f", "x".repeat(500_000));
  host.db.call("JSON.SET", "json", "$", JSON.stringify(["x".repeat(2 << 20)]));
  for (let at = 0; at < 16; at++) host.db.set(`filler:${at}`, "x".repeat(1 << 20));
  for (const [args, code] of [
    [["MGET", "string", "string"], "LIMIT"],
    [["HMGET", "hash", ...Array(20).fill("f")], "LIMIT"],
    [["JSON.GET", "json"], "LIMIT"],
    [["JSON.GET", "json", "$..*..*"], "NOPERM"],
    [["JSON.GET", "json", "$[0,0]"], "NOPERM"],
    [["JSON.GET", "json", "INDENT", "  "], "NOPERM"],
    [["HGET", "hash", "x".repeat(17_000)], "LIMIT"],
  ]) {
    const db = await connect(host.url, { token: await createToken(SECRET, { read: [args[1]] }) });
    t.after(() => db.close());
    await assert.rejects(db.call(...args), { code });
    assert.equal(await db.exists(args[1]), 1);
  }
  assert.equal(host.db.dbsize(), 19);
});

test("the rate is per user, outlasts a connection, and a flood closes it", async (t) => {
  const host = await start(t);
  const clock = freezeTime(t);
  const raw = await signedIn(t, host, tokenFor("a"));
  raw.send(...Array(11_000).fill(["PING"]));
  await raw.closes();
  assert.equal(raw.text.match(/PONG/g).length, 4_000);
  const db = await connect(host.url, { token: await tokenFor("a") });
  t.after(() => db.close());
  await assert.rejects(db.ping(), { code: "TRYAGAIN" });
  assert.equal(await (await openPage(t, host)).db.ping(), "PONG");
  clock.now += 1_000;
  assert.equal(await db.ping(), "PONG");
});

test("an oversized key that keeps changing leaves the user's other reads working", async (t) => {
  const host = await start(t);
  freezeTime(t);
  const { db, key, follow } = await openPage(t, host);
  const store = follow("a");
  for (let round = 0; round < 30; round++) {
    await host.call("SETRANGE", key("a"), 2 << 20, round);
    assert.equal(await db.get(key("b")), null);
  }
  assert.equal(store.get().error.code, "LIMIT");
  host.db.del(key("a"));
  await shows(store, null);
});

test("a store drops its value when a renewal takes the key away", async (t) => {
  const host = await start(t);
  const clock = freezeTime(t);
  const page = await openPage(t, host);
  host.db.set(page.key("a"), "1");
  const store = page.follow("a");
  await shows(store, "1");
  page.issue = () => tokenFor(page.user, { read: ["other"] });
  clock.now += 15 * 60_000;
  host.db.set(page.key("a"), "2");
  await until(() => store.get().error?.code === "NOPERM");
  assert.equal(store.get().data, undefined);
});

test("keys and channels are limited, and released", async (t) => {
  const host = await start(t);
  const { db, key, follow } = await openPage(t, host);
  const stores = Array.from({ length: 129 }, (_, at) => follow(at));
  await until(() => stores[128].get().error?.code === "LIMIT");
  await shows(stores[127], null);
  stores[0].stop();
  await shows(stores[128], null);
  stores[1].stop();
  await shows(follow("other"), null);
  const subscription = await db.subscribe(Array.from({ length: 32 }, (_, at) => key(at)));
  await assert.rejects(db.subscribe(key("more")), { code: "LIMIT" });
  subscription.unsubscribe();
  await db.subscribe(key("more"));
  await db.close();
  await until(
    () => host.db.call("PUBSUB", "CHANNELS").length === 0 && host.db.info("clients").includes("tracking_clients:0"),
  );
});

test("connections are limited per user, but unresponsive ones give way", async (t) => {
  const host = await start(t);
  const clock = freezeTime(t);
  const token = await tokenFor("a");
  for (let count = 0; count < 32; count++) await signedIn(t, host, token);
  await assert.rejects(connect(host.url, { token }), { code: "LIMIT" });
  clock.now += 5_000;
  await signedIn(t, host, token);
});

test("a client that does not confirm its output gets a bounded amount", async (t) => {
  const host = await start(t);
  const raw = await signedIn(t, host, tokenFor("a"));
  raw.send(["FOLLOW", "{a}:x", "GET"], ["SUBSCRIBE", "{a}:c"], ["PING"]);
  await raw.sees("PONG");
  for (let count = 0; count < 200; count++) {
    await host.call(count < 100 ? "SET" : "PUBLISH", count < 100 ? "{a}:x" : "{a}:c", "x".repeat(30_000));
    raw.send(["ACK", "guess"]);
  }
  await raw.closes();
  assert.ok(raw.text.length < 1_200_000);
  assert.match(raw.text, /LIMIT more than/);
});

test("pages recover when the connection that they share is killed", async (t) => {
  const host = await start(t);
  const { db, key, follow } = await openPage(t, host);
  const store = follow("a");
  await db.subscribe(key("c"));
  for (const type of ["pubsub", "normal"]) host.db.call("CLIENT", "KILL", "TYPE", type);
  host.db.set(key("a"), "1");
  await shows(store, "1");
});

test("mutated requests affect only their own connection", async (t) => {
  const host = await start(t);
  const page = await openPage(t, host);
  const store = page.follow("a");
  host.db.set("k2", "private");
  let state = 1;
  const random = (count) => (state = (state * 48_271) % 0x7fffffff) % count;
  const parts = [
    "*3\r\n$6\r\nFOLLOW\r\n$2\r\nk1\r\n$3\r\nGET\r\n",
    "GET k2\r\n",
    "FOLLOW k2 GET\r\n",
    "ACK\r\n",
    "SUBSCRIBE k1\r\n",
    "TOKEN\r\n",
    "*1\r\n".repeat(4_000),
    "*1\r\n$99999999999\r\n",
  ];
  const warn = t.mock.method(console, "warn");
  for (let round = 0; round < 300; round++) {
    const token = createToken(SECRET, { read: ["k1"], subscribe: ["k1"] });
    const raw = round % 5 === 0 ? rawSocket(t, host, "cachelet.token") : await signedIn(t, host, token);
    const bytes = Buffer.from([0, 1, 2].map(() => parts[random(parts.length)]).join(""));
    for (let count = random(3); count > 0; count--) bytes[random(bytes.length)] = random(256);
    const split = random(bytes.length);
    for (const part of [bytes.subarray(0, split), bytes.subarray(split), Buffer.alloc(17_000, "x")]) raw.write(part);
    await until(() => raw.isClosed, { intervalMs: 1 });
    assert.doesNotMatch(raw.text, /private/);
  }
  host.db.set(page.key("a"), "1");
  await shows(store, "1");
  assert.ok(store.states.every(({ stale }) => !stale));
  assert.equal(warn.mock.callCount(), 0);
});

test("tokens and revocations in scoped format 1 still apply", async (t) => {
  const directory = join(root, "tests/released/scoped-1");
  const { time, valid, revoked } = JSON.parse(readFileSync(join(directory, "tokens.json"), "utf8"));
  freezeTime(t).now = time;
  const host = await start(t, { revocationsFile: join(directory, "revocations") });
  await signedIn(t, host, valid);
  await assert.rejects(connect(host.url, { token: revoked }), /revoked/);
});

test("a server's revocations need the full token, and are never forgotten silently", async (t) => {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-revocations-"));
  t.after(() => rmSync(directory, { recursive: true }));
  const options = { revocationsFile: join(directory, "revoked"), httpReadOnlyToken: "reader" };
  const users = ["a", "b\n", "ç", "d"];
  const tokens = await Promise.all(users.map((user) => tokenFor(user)));
  const innocent = await tokenFor("e");
  const first = await start(t, options);
  await assert.rejects(revokeTokens("reader", "e", first.http), { code: "NOPERM" });
  for (const user of users) await first.revoke(user);
  appendFileSync(options.revocationsFile, '["torn');
  await (await start(t, options)).revoke("f");
  const saved = readFileSync(options.revocationsFile, "utf8");
  writeFileSync(options.revocationsFile, `\ufeff${saved.replaceAll("\n", "\r\n").trim()}`);
  const restarted = await start(t, options);
  for (const token of tokens) await assert.rejects(connect(restarted.url, { token }), /revoked/);
  await signedIn(t, restarted, innocent);
  for (const content of [
    `damaged\n${saved}`,
    saved.replaceAll("\n", "\r").replace("[", "?"),
    Buffer.from(saved, "utf16le"),
    Buffer.from(saved, "latin1"),
  ]) {
    writeFileSync(options.revocationsFile, content);
    await assert.rejects(start(t, options), /UTF-8/);
  }
  await sleep(2);
  await assert.rejects(connect((await start(t)).url, { token: innocent }), /revoked/);
});
