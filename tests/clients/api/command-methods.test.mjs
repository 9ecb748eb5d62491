// The command methods encode their options, decode their replies, and accept these calls under `strict`.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { open, ReplyError } from "cachelet";
import { typeErrors } from "../../packaging/type-errors.mjs";
import { CORE, failed, NEWER, NOW, SCRIPTS } from "./command-steps.ts";

const SUBJECTS = {
  "data types, Pub/Sub and administration": CORE,
  "scripts, functions and read-only variants": SCRIPTS,
  "JSON and the commands of Redis 8": NEWER,
};
const CLIENTS = { sync: (db) => db, async: (db) => db.asyncClient() };

function comparable(reply) {
  if (reply instanceof ReplyError) return failed(reply.code);
  if (Array.isArray(reply)) return reply.map(comparable);
  // Maps have no prototype, unlike their copies.
  return structuredClone(reply);
}

for (const [subject, steps] of Object.entries(SUBJECTS)) {
  for (const [name, clientOf] of Object.entries(CLIENTS)) {
    test(`${name} client: ${subject}`, async (t) => {
      const db = await open({ now: () => NOW, seed: [1, 2] });
      t.after(() => db.close());
      const client = clientOf(db);
      for (const [call, expected] of steps) {
        const reply = await Promise.try(call, client).catch((error) => error);
        assert.deepEqual({ call: String(call), reply: comparable(reply) }, { call: String(call), reply: expected });
      }
    });
  }
}

test("the calls compile under strict", () => {
  assert.equal(typeErrors(readFileSync(new URL("command-steps.ts", import.meta.url), "utf8")), "");
});
