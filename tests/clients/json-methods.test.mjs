// Every `json` method of @upstash/redis and node-redis, against the server process.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { Redis } from "@upstash/redis";
import { createClient } from "redis";
import { startServer } from "./_server.mjs";

const TOKEN = "a-token-of-the-test";
const DOCUMENT = { n: 2, on: false, text: "é", list: [1, 2, 3], inner: { n: 1.5 } };

let server;
before(async () => (server = await startServer({ args: ["--http-token", TOKEN] })));
after(() => server.stop());

/** Runs rows of `[method, arguments, result]`, which must cover all `methods`. */
async function play(json, methods, rows) {
  for (const [method, args, expected] of rows) {
    const result = await json[method](...args);
    if (typeof expected === "function") assert.ok(expected(result), `${method} returned ${result}`);
    else assert.deepEqual(result, expected, method);
  }
  const spelling = (name) => name.toLowerCase().replace("_", "");
  const tested = new Set(rows.map(([method]) => spelling(method)));
  const untested = methods.filter((name) => !name.startsWith("_") && !tested.has(spelling(name)));
  assert.deepEqual(untested, []);
}

for (const enableAutoPipelining of [false, true]) {
  test(`@upstash/redis, ${enableAutoPipelining ? "with" : "without"} automatic pipelining`, async () => {
    const redis = new Redis({ url: server.url, token: TOKEN, enableTelemetry: false, enableAutoPipelining });
    // With automatic pipelining, `json` is a proxy that lists the keys of the whole client.
    await play(redis.json, enableAutoPipelining ? [] : Object.keys(redis.json), [
      ["set", ["doc", "$", DOCUMENT], "OK"],
      ["set", ["doc", "$.n", 5, { nx: true }], null],
      ["get", ["doc"], DOCUMENT],
      ["get", ["doc", "$..n"], [2, 1.5]],
      ["get", ["doc", { indent: " ", newline: "\n" }, "$.n", "$.on"], { "$.n": [2], "$.on": [false] }],
      ["get", ["none"], null],
      ["mset", [{ key: "other", path: "$", value: { n: 7 } }], "OK"],
      ["mget", [["doc", "other", "none"], "$.n"], [[2], [7], null]],
      ["merge", ["doc", "$.inner", { extra: true }], "OK"],
      ["numincrby", ["doc", "$..n", 1], [3, 2.5]],
      ["nummultby", ["doc", "$.n", 2], [6]],
      ["toggle", ["doc", "$.on"], [1]],
      ["strappend", ["doc", "$.text", '"!"'], [3]],
      ["strlen", ["doc", "$.text"], [3]],
      ["arrappend", ["doc", "$.list", 4, { a: 1 }], [5]],
      ["arrinsert", ["doc", "$.list", 0, 0], [6]],
      ["arrindex", ["doc", "$.list", 3], [3]],
      ["arrpop", ["doc", "$.list"], [{ a: 1 }]],
      ["arrtrim", ["doc", "$.list", 1, 2], [2]],
      ["arrlen", ["doc", "$.list"], [2]],
      ["objkeys", ["doc", "$.inner"], [["n", "extra"]]],
      ["objlen", ["doc", "$.inner"], [2]],
      ["type", ["doc", "$..n"], ["integer", "number"]],
      ["resp", ["doc", "$.list"], [["[", 1, 2]]],
      ["clear", ["doc", "$.list"], 1],
      ["forget", ["doc", "$.list"], 1],
      ["del", ["doc"], 1],
    ]);
    const replies = await redis.multi().json.set("doc", "$", [1]).json.arrappend("doc", "$", 2).json.get("doc").exec();
    assert.deepEqual(replies, ["OK", [2], [1, 2]]);
  });
}

for (const RESP of [2, 3]) {
  test(`node-redis, RESP${RESP}`, async (t) => {
    const client = await createClient({ url: `redis://127.0.0.1:${server.port}`, RESP }).connect();
    t.after(() => client.close());
    await play(client.json, Object.keys(client.json), [
      ["set", ["doc", "$", DOCUMENT], "OK"],
      ["set", ["doc", "$.n", 5, { condition: "NX" }], null],
      ["get", ["doc"], DOCUMENT],
      ["get", ["doc", { path: ["$.n", "$.on"] }], { "$.n": [2], "$.on": [false] }],
      ["get", ["none"], null],
      ["mSet", [[{ key: "other", path: "$", value: { n: 7 } }]], "OK"],
      ["mGet", [["doc", "other", "none"], "$.n"], [[2], [7], null]],
      ["merge", ["doc", "$.inner", { extra: true }], "OK"],
      ["numIncrBy", ["doc", "$..n", 1], [3, 2.5]],
      ["numMultBy", ["doc", "$.n", 2], [6]],
      ["toggle", ["doc", "$.on"], [1]],
      ["strAppend", ["doc", "!", { path: "$.text" }], [3]],
      ["strLen", ["doc", { path: "$.text" }], [3]],
      ["arrAppend", ["doc", "$.list", 4, { a: 1 }], [5]],
      ["arrInsert", ["doc", "$.list", 0, 0], [6]],
      ["arrIndex", ["doc", "$.list", 3], [3]],
      ["arrPop", ["doc", { path: "$.list" }], [{ a: 1 }]],
      ["arrTrim", ["doc", "$.list", 1, 2], [2]],
      ["arrLen", ["doc", { path: "$.list" }], [2]],
      ["objKeys", ["doc", { path: "$.inner" }], [["n", "extra"]]],
      ["objLen", ["doc", { path: "$.inner" }], [2]],
      ["type", ["doc", { path: "$..n" }], ["integer", "number"]],
      ["debugMemory", ["doc"], (bytes) => bytes > 0],
      ["clear", ["doc", { path: "$.list" }], 1],
      ["forget", ["doc", { path: "$.list" }], 1],
      ["del", ["doc"], 1],
    ]);
    const replies = await client.multi().json.set("doc", "$", [1]).json.arrAppend("doc", "$", 2).json.get("doc").exec();
    assert.deepEqual(replies, ["OK", [2], [1, 2]]);
  });
}
