// At `memoryLimit`, a command that can add a TTL is refused only if its arguments ask for one.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { attempt } from "../support/attempt.mjs";

const CALLERS = {
  directly: (db, command) => db.call(...command),
  "in a transaction": (db, command) => [["MULTI"], command, ["EXEC"]].map((words) => db.call(...words))[2][0],
  "in a script": (db, command) => db.call("EVAL", "return redis.call(unpack(ARGV))", 0, ...command),
};

const CASES = [
  [["GETEX", "a"], "value"],
  [["GETEX", "a", "PERSIST"], "value"],
  [["HGETEX", "hash", "FIELDS", 1, "field"], ["value"]],
  [["EXPIRE", "a", 0], 1],
  [["PEXPIRE", "b", -1, "LT"], 1],
  [["EXPIREAT", "c", 0], 1],
  [["PEXPIREAT", "d", 0], 1],
];

for (const [how, call] of Object.entries(CALLERS)) {
  test(`a full database reads, persists and deletes keys with TTL commands, ${how}`, (t) => {
    const db = openSync({ memoryLimit: "8mb" });
    t.after(() => db.close());
    for (const key of "abcd") call(db, ["SET", key, "value", "EX", 1000]);
    db.call("HSET", "hash", "field", "value");
    let count = 0;
    for (const [command, reply] of CASES) {
      while (attempt(db, "SET", `filler:${count}`, "x".repeat(100))) count++;
      while (attempt(db, "SET", count, "")) count++;
      assert.throws(() => db.call("GETEX", "filler:0", "EX", 100), { code: "OOM" });
      assert.deepEqual(call(db, command), reply, command.join(" "));
    }
  });
}
