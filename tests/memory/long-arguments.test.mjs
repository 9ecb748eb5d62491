// Every command gets an argument in each position that fits in a full database once, but not twice.
import assert from "node:assert/strict";
import { test } from "node:test";
import { tokensOf } from "../simulator/commands.mjs";
import { openFull, sendRaw } from "./support/full.mjs";
import { MB, range } from "./support/values.mjs";
import { declarations } from "../js/oracle/generate.mjs";
import { encode } from "../js/oracle/transcript.mjs";

const LONG = "x".repeat(300_000);

/** These would connect to another server, or stop this one. */
const EXCLUDED = /^(?:replicaof|slaveof|migrate|failover|shutdown)$/;

function* requestsFor(command) {
  const name = command.name.split("|");
  const required = Math.abs(command.arity) - name.length;
  for (let count = required; count <= required + (command.arity < 0 ? 2 : 0); count++) {
    for (let long = 0; long < count; long++) yield [...name, ...range(count, (at) => (at === long ? LONG : "2"))];
    for (const token of tokensOf(command)) yield [...name, ...range(count, () => "2"), token, LONG];
  }
}

for (const group of new Set(declarations.map((command) => command.group))) {
  test(`no ${group} command crashes on a long argument`, async (t) => {
    const open = () => openFull(t, { policy: "noeviction", memoryLimit: 16 * MB, valueBytes: 8000 });
    let { db } = await open();
    const crashes = [];
    for (const command of declarations.filter((each) => each.group === group && !EXCLUDED.test(each.name))) {
      for (const request of requestsFor(command)) {
        try {
          sendRaw(db, encode(request)).session.close();
          assert.ok(db.dbsize() > 1000);
        } catch (error) {
          crashes.push(`${request.map((word) => word.slice(0, 12)).join(" ")}: ${error.message}`);
          ({ db } = await open());
        }
      }
    }
    assert.deepEqual(crashes, []);
  });
}
