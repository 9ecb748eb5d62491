// What a playground console reports that it is waiting for.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { World } from "../../www/learn/world.js";

/** Lines in lesson syntax, then console A's pending commands and its number of subscriptions. */
const CASES = [
  ["SET a 1 ; NOSUCH ; MULTI ; BLPOP q 0 ; EXEC", [], 0],
  ["BLPOP q 0 ; GET a", ["BLPOP", "GET"], 0],
  ["BLPOP q 0 ; BRPOP r 0 ; B> RPUSH q x", ["BRPOP"], 0],
  ["XREAD BLOCK 5000 STREAMS s $", ["XREAD"], 0],
  ["XREAD BLOCK 5000 STREAMS s $ ; wait 10", [], 0],
  ["BLPOP q 0 ; B> CLIENT KILL ADDR console", [], 0],
  ["SUBSCRIBE a b ; PSUBSCRIBE c* ; SSUBSCRIBE d ; B> PUBLISH a x ; UNSUBSCRIBE a", [], 3],
  ["SUBSCRIBE a b ; UNSUBSCRIBE", [], 0],
  ["SUBSCRIBE a ; RESET", [], 0],
  ["HELLO 3 ; SUBSCRIBE a ; BLPOP q 0 ; B> PUBLISH a x", ["BLPOP"], 1],
  ["RPUSH l subscribe a 1 ; LRANGE l 0 -1", [], 0],
  ["CLIENT REPLY OFF ; GET a ; CLIENT REPLY ON ; CLIENT REPLY SKIP ; GET a ; BLPOP q 0", ["BLPOP"], 0],
];

for (const [lines, ...expected] of CASES) {
  test(lines, () => {
    const world = new World(openSync);
    for (const line of lines.split(" ; ")) world.run(line);
    const { pending = [], subscriptions = 0 } = world.stateOf("A");
    world.close();
    assert.deepEqual([pending, subscriptions], expected);
  });
}
