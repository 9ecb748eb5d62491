// What SLOWLOG, MONITOR, ACL LOG and INFO record of commands, compared with Redis.
// needs: redis-server
import assert from "node:assert/strict";
import { test } from "node:test";
import { hasSecret } from "../../dist/client/marks.js";
import { until } from "../support/wait.mjs";
import { servedRedis } from "../clients/_redis.mjs";
import { Raw, startServer } from "../clients/_server.mjs";

/** @typedef {(string | number)[]} Command */

const { redis, servers } = servedRedis();
const [ours, theirs] = await Promise.all([startServer(), redis()]);
servers.push(ours);
theirs.link.close();

const plain = (/** @type {unknown} */ reply) => (reply instanceof Error ? reply.message : reply);

/**
 * Runs a scenario on a server with no data and no statistics.
 * @template T
 * @param {{ port: number }} server
 * @param {(admin: Raw, open: () => Promise<Raw>) => Promise<T>} scenario
 */
async function run({ port }, scenario) {
  const opened = [];
  const open = async () => opened[opened.push(await Raw.open(port)) - 1];
  const admin = await open();
  for (const line of ["FLUSHALL", "ACL LOG RESET", "SLOWLOG RESET", "CONFIG RESETSTAT"])
    await admin.call(...line.split(" "));
  try {
    return await scenario(admin, open);
  } finally {
    await Promise.all(opened.map((client) => client.close()));
  }
}

/** Asserts that a scenario has the same result on both servers, and returns it. @type {<T>(scenario: Parameters<typeof run<T>>[1]) => Promise<T>} */
async function compare(scenario) {
  const [actual, expected] = await Promise.all([run(ours, scenario), run(theirs, scenario)]);
  assert.deepEqual(actual, expected);
  return actual;
}

/** Opens a connection as a user with these rules. @param {Raw} admin @param {() => Promise<Raw>} open @param {string} rules */
async function login(admin, open, rules) {
  await admin.call("ACL", "SETUSER", "limited", "reset", "on", "nopass", ...rules.split(" "));
  const client = await open();
  await client.call("AUTH", "limited", "any");
  return client;
}

/** The counters of commandstats and errorstats, without those of INFO itself. @param {Raw} admin */
async function counters(admin) {
  const lines = (await admin.call("INFO", "commandstats", "errorstats")).split("\r\n");
  const wanted = lines.filter((line) => /^(cmd|error)stat_(?!info)/.test(line));
  return wanted.map((line) => line.replace(/usec=.*,rejected/, "rejected")).sort();
}

// None of the keys exists, so MIGRATE never connects.
const migrate = (/** @type {string} */ key, /** @type {string} */ options) =>
  ["MIGRATE", "127.0.0.1", ours.port, key, 0, 100].concat(options.split(" ").filter(Boolean));

/** The commands that SLOWLOG and MONITOR have recorded. @param {Command[]} commands */
const records = (commands) => async (/** @type {Raw} */ admin, /** @type {() => Promise<Raw>} */ open) => {
  const monitor = await open();
  await admin.call("CONFIG", "SET", "slowlog-log-slower-than", 0);
  await monitor.call("MONITOR");
  await admin.call("SLOWLOG", "RESET");
  for (const command of [...commands, ["ECHO", "end"]]) await admin.call(...command);
  const seen = [];
  while (!seen.at(-1)?.includes('"end"')) seen.push((await monitor.read()).replace(/^.*?\] /, ""));
  const logged = (await admin.call("SLOWLOG", "GET", -1)).map((entry) => entry[3].join(" "));
  await admin.call("CONFIG", "SET", "slowlog-log-slower-than", 10_000);
  return [...seen, ...logged];
};

test("connected_clients and CLIENT LIST count only the connections", async () => {
  await fetch(`${ours.url}/ping`);
  await compare(async (admin, open) => {
    await (await open()).call("PING");
    await until(async () => /connected_clients:2\r/.test(await admin.call("INFO", "clients")), { timeoutMs: 10_000 });
    return (await admin.call("CLIENT", "LIST")).trim().split("\n").length;
  });
});

test("SLOWLOG and MONITOR redact the arguments that Redis redacts", async () => {
  const lines = await compare(
    records([
      migrate("key", "AUTH s3cret"),
      migrate("key", "COPY AUTH s3cret REPLACE"),
      migrate("", "COPY REPLACE AUTH2 s3cret s3cret KEYS auth a b"),
      migrate("", "AUTH keys KEYS a"),
      ["AUTH", "s3cret", "s3cret"],
      ["HELLO", 2, "SETNAME", "auth", "AUTH", "s3cret", "s3cret"],
      ["CONFIG", "SET", "maxmemory", 0, "masterauth", "s3cret", "masteruser", "s3cret"],
      ["ACL", "SETUSER", "s3cret", ">s3cret"],
      ["ACL", "DELUSER", "s3cret"],
    ]),
  );
  assert.doesNotMatch(lines.join("\n"), /s3cret/);
});

test("secrets are also redacted in malformed, nested, queued and scripted commands", async () => {
  const commands = [
    ["HELLO", 2, "AUTH", "s3cret"],
    migrate("key", "AUTH2 s3cret"),
    ["COMMAND", "GETKEYS", ...migrate("", "COPY AUTH s3cret KEYS a")],
    ["COMMAND", "GETKEYSANDFLAGS", ...migrate("key", "AUTH2 user s3cret")],
    ["ACL", "DRYRUN", "default", "AUTH", "s3cret"],
    ["MULTI"],
    migrate("key", "AUTH s3cret"),
    ["EXEC"],
    ["EVAL", `return redis.call('MIGRATE', '127.0.0.1', ${ours.port}, 'key', 0, 100, 'AUTH', 's3' .. 'cret')`, 0],
  ];
  const text = (await run(ours, records(commands))).join("\n");
  assert.doesNotMatch(text, /s3cret/);
  assert.equal(text.match(/\(redacted\)/g).length, 17);
});

test("prompts keep commands with a secret out of their history", () => {
  const secret = [
    "SENTINEL SET main quorum 2 auth-pass x",
    "SENTINEL CONFIG SET sentinel-pass x",
    "MIGRATE h 1 k 0 9 AUTH x",
  ];
  const other = ["SENTINEL SET main quorum 2", "MIGRATE h 1 k 0 9 COPY REPLACE"];
  assert.deepEqual(
    [...secret, ...other].filter((line) => hasSecret(line.split(" "))),
    secret,
  );
});

test("the keys of MIGRATE are keys for COMMAND GETKEYS and ACLs", () =>
  compare(async (admin, open) => {
    const client = await login(admin, open, "+@all ~mine:* %R~readable");
    const replies = [];
    for (const command of [
      migrate("mine:1", ""),
      migrate("other", "COPY"),
      migrate("", "KEYS mine:1 mine:2"),
      migrate("", "KEYS mine:1 other"),
      migrate("", "KEYS readable"),
      migrate("", "AUTH keys KEYS mine:1"),
      migrate("other", "AUTH2 keys keys"),
      migrate("", "REPLACE KEYS keys mine:1"),
      migrate("other", "KEYS mine:1"),
    ]) {
      replies.push(await client.call(...command));
      for (const sub of ["GETKEYS", "GETKEYSANDFLAGS"]) replies.push(await admin.call("COMMAND", sub, ...command));
    }
    return replies.map(plain);
  }));

test("ACL LOG names the context of each denial", async () => {
  const contexts = await compare(async (admin, open) => {
    await admin.call(
      "FUNCTION",
      "LOAD",
      "REPLACE",
      "#!lua name=l\nredis.register_function('f', function() redis.call('GET', 'f') end)",
    );
    const client = await login(admin, open, "+@all -incr ~mine:*");
    await client.call("GET", "top");
    await client.call("EVAL", "redis.call('INCR', 'mine:1')", 0);
    await client.call("EVAL", "redis.pcall('PUBLISH', 'channel', 'x')", 0);
    await client.call("FCALL", "f", 0);
    for (const command of [
      ["MULTI"],
      ["EVAL", "redis.call('GET', 'inner')", 0],
      ["EXEC"],
      ["MULTI"],
      ["GET", "queued"],
    ])
      await client.call(...command);
    return (await admin.call("ACL", "LOG")).map((entry) => [entry[5], entry[3], entry[7], entry[9]].join(" "));
  });
  assert.equal(contexts.filter((line) => line.startsWith("lua")).length, 4);
});

test("commandstats and errorstats count blocked commands, however they end", () =>
  compare(async (admin, open) => {
    await Promise.all(
      ["BLPOP none 0.01", "BZPOPMIN none 0.01", "XREAD BLOCK 10 STREAMS none $", "WAIT 1 10"].map(async (line) =>
        (await open()).call(...line.split(" ")),
      ),
    );
    const client = await login(admin, open, "+@all ~*");
    const id = await client.call("CLIENT", "ID");
    for (const [line, ...ending] of [
      ["BRPOP a 0", ["RPUSH", "a", 1]],
      ["BLMOVE a b LEFT LEFT 0", ["CLIENT", "UNBLOCK", id]],
      ["BZPOPMAX a 0", ["CLIENT", "UNBLOCK", id, "ERROR"]],
      ["BRPOPLPUSH a s 0", ["SET", "s", 1], ["RPUSH", "a", 1]],
      ["BLMPOP 0 1 c LEFT", ["ACL", "SETUSER", "limited", "-blmpop"], ["RPUSH", "c", 1]],
    ]) {
      const reply = client.call(...line.split(" "));
      await until(async () => /blocked_clients:1/.test(await admin.call("INFO", "clients")));
      for (const command of ending) await admin.call(...command);
      await reply;
    }
    return counters(admin);
  }));

for (const [what, commands] of Object.entries({
  "direct commands": [
    ["GET"],
    ["NOSUCH"],
    ["CONFIG", "NOSUCH"],
    ["CONFIG", "GET"],
    ["INCR", "a"],
    ["SET", "a", "x"],
    ["LPOP", "a"],
  ],
  transactions: [
    ["MULTI"],
    ["GET"],
    ["INCR", "a"],
    ["SAVE"],
    ["EXEC"],
    ["MULTI"],
    ["SET", "a", "x"],
    ["LPOP", "a"],
    ["EXEC"],
    ["EXEC"],
  ],
  "calls that a script catches": ["'GET'", "'NOSUCH'", "'INCR', 'a'", "'MULTI'", "'SELECT', 99", "{}"].map((args) => [
    "EVAL",
    `redis.pcall(${args})`,
    0,
  ]),
  "calls that end a script": ["'GET'", "'NOSUCH'", "'INCR', 'a'", "'MULTI'", "'SELECT', 99", "{}"].map((args) => [
    "EVAL",
    `redis.call(${args})`,
    0,
  ]),
  "errors that a script returns": [
    ["EVAL", "return redis.error_reply('MINE oops')", 0],
    ["EVAL", "return redis.pcall('GET')", 0],
    ["EVAL", "error('oops')", 0],
    ["EVAL", "syntax error", 0],
    ["EVAL_RO", "return redis.call('SET', 'a', 1)", 0],
    ["EVALSHA", "0".repeat(40), 0],
  ],
})) {
  test(`commandstats and errorstats count ${what}`, () =>
    compare(async (admin, open) => {
      const client = await login(admin, open, "+@all -incr ~*");
      for (const command of commands) await client.call(...command);
      return counters(admin);
    }));
}
