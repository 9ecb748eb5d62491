// The limits of the read-only REST token, on every route to a command.
import { restHandler } from "cachelet/http";

/** Opens a database with one key, and returns functions that send requests with the read-only token. */
async function setUp(t, options = { token: "full" }, headers = { authorization: "Bearer read" }) {
  const db = await t.open();
  db.set("session:1", "alice");
  const handler = restHandler(db, { readOnlyToken: "read", ...options });
  const send = (path, body) =>
    handler(new Request(`https://cache.test${path}`, { method: "POST", headers, body: JSON.stringify(body) }));
  const post = async (path, body) => (await send(path, body)).json();
  const call = async (...args) => {
    const { result, error } = await post("/", args);
    return error ?? result;
  };
  return { db, send, post, call };
}

/** Reads a stream of events up to the first one that contains `last`. */
async function readUntil(response, last) {
  const reader = response.body.getReader();
  let text = "";
  while (!text.includes(last)) {
    const { done, value } = await reader.read();
    if (done) break;
    text += new TextDecoder().decode(value);
  }
  await reader.cancel();
  return text;
}

const isRefused = (reply) => /^NOPERM |^ERR Command is not available/.test(reply);

export default (test) => {
  test("only commands that read named keys are allowed", async (t) => {
    const { db, post } = await setUp(t);
    const others = [
      "dbsize",
      "discard",
      "echo",
      "eval_ro",
      "evalsha_ro",
      "exec",
      "fcall_ro",
      "lolwut",
      "multi",
      "ping",
      "time",
    ];
    const commands = db.call("COMMAND").flatMap((info) => (info[9].length > 0 ? info[9] : [info]));
    t.ok(commands.length > 100);
    for (const [name, arity, flags, , , , , , keys] of commands) {
      const words = name.split("|");
      const [{ error }] = await post("/pipeline", [[...words, ...Array(Math.abs(arity) - words.length).fill("0")]]);
      // DUMPPART leaves state on the server.
      const isRead = [...flags].includes("readonly") && [...keys].length > 0 && name !== "dumppart";
      if (!name.endsWith("|help")) t.equal(isRefused(error), !isRead && !others.includes(name), `${name}: ${error}`);
    }
  });

  test("transactions and pipelines have the same limits", async (t) => {
    const { db, post } = await setUp(t);
    const replies = await post("/pipeline", [["RESET"], ["MULTI"], ["KEYS", "*"], ["EXEC"], ["DEL", "session:1"]]);
    t.equal(
      replies.map(({ result, error }) => result ?? error.split(" ")[0]),
      ["ERR", "OK", "NOPERM", "EXECABORT", "NOPERM"],
    );
    const { error } = await post("/multi-exec", [["EXEC"], ["RANDOMKEY"]]);
    t.equal(
      error,
      "EXECABORT Transaction discarded because of: NOPERM this user has no permissions to run the 'randomkey' command",
    );
    t.equal(db.dbsize(), 1);
  });

  test("scripts and functions have the same limits, whatever happens to the ACL users", async (t) => {
    const { db, call } = await setUp(t);
    const source = "return redis.call(unpack(ARGV))";
    const sha = db.call("SCRIPT", "LOAD", source);
    db.call(
      "FUNCTION",
      "LOAD",
      `#!lua name=l\nredis.register_function{function_name='f', flags={'no-writes'}, callback=function(_, ARGV) ${source} end}`,
    );
    for (const rules of ["+@all", "-@all"]) {
      db.call("ACL", "SETUSER", "default", rules);
      db.call("ACL", "SETUSER", "(read-only)", "on", "nopass", "~*", rules);
      for (const script of [
        ["EVAL_RO", source],
        ["EVALSHA_RO", sha],
        ["FCALL_RO", "f"],
      ]) {
        t.equal(await call(...script, 0, "GET", "session:1"), "alice");
        for (const line of [
          "KEYS *",
          "SCAN 0",
          "RANDOMKEY",
          "INFO",
          "SELECT 1",
          "SLOWLOG GET",
          "PUBSUB CHANNELS",
          "CLUSTER GETKEYSINSLOT 0 9",
        ])
          t.ok(
            String(await call(...script, 0, ...line.split(" "))).startsWith("ERR ACL failure in script: "),
            `${script[0]} ${line}`,
          );
      }
      db.call("ACL", "DELUSER", "(read-only)");
    }
    t.equal(await call("EVAL_RO", "return {redis.acl_check_cmd('GET', 'a'), redis.acl_check_cmd('KEYS', '*')}", 0), [
      1,
      null,
    ]);
  });

  test("SORT_RO reads the keys that its patterns name", async (t) => {
    const { db, call } = await setUp(t);
    db.rpush("ids", "1", "*");
    t.equal(db.call("SORT", "ids", "BY", "nosort"), ["1", "*"]);
    t.equal(await call("SORT_RO", "ids", "BY", "nosort", "GET", "session:*"), ["alice", null]);
  });

  test("keyspace notifications reveal no key names", async (t) => {
    const { db, send } = await setUp(t);
    db.call("CONFIG", "SET", "notify-keyspace-events", "KEA");
    const channels = ["__keyevent@0__:set", "__subkeyevent@0__:hset"].map((name) => `/subscribe/${name}`);
    const patterns = ["__keyspace@0__:*", "__keyevent@*", "__subkeyspaceitem@*"].map((name) => `/psubscribe/${name}`);
    for (const path of [...channels, ...patterns])
      t.equal(
        await readUntil(await send(path, []), "\n\n"),
        "event: error\ndata: NOPERM No permissions to access a channel\n\n",
      );
    const [all, named] = [await send("/psubscribe/*", []), await send("/subscribe/__keyspace@0__:known", [])];
    db.set("session:2", "bob");
    db.set("known", "1");
    db.publish("news", "end");
    t.equal(await readUntil(all, "end"), "data: psubscribe,*,1\n\ndata: pmessage,*,news,end\n\n");
    t.ok((await readUntil(named, ",set")).endsWith("data: message,__keyspace@0__:known,set\n\n"));
  });

  test("with a null token, a request cannot write by omitting the token", async (t) => {
    for (const headers of [{}, { authorization: "Bearer read" }, { authorization: "Bearer other" }]) {
      const { call } = await setUp(t, { token: () => null }, headers);
      t.equal(
        [await call("GET", "session:1"), isRefused(await call("FLUSHALL")), isRefused(await call("KEYS", "*"))],
        ["alice", true, true],
      );
    }
  });

  test("a default user without a password does not make the token optional", async (t) => {
    for (const headers of [{}, { authorization: "Bearer other" }]) {
      const { call } = await setUp(t, { token: null, asDefaultUser: true }, headers);
      t.equal(await call("GET", "session:1"), "WRONGPASS invalid or missing auth token");
    }
    const { call } = await setUp(t, { token: null, asDefaultUser: true });
    t.equal([await call("GET", "session:1"), isRefused(await call("FLUSHALL"))], ["alice", true]);
  });
};
