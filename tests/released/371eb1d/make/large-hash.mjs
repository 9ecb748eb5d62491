// Wrote stores/shared-large-hash.json.br. See ../README.md.
import assert from "node:assert/strict";
import { callIn } from "../../../js/released/runtimes.mjs";
import { fixture } from "../../../js/released/workspace.mjs";
import { output } from "./output.mjs";

const MAX_ATTEMPTS = 20;

const call = (name) =>
  callIn("Deno", fixture("371eb1d/scenarios/deno.mjs"), name, output("stores/shared-large-hash.json.br"));

// A database's random ID seeds its hash tables, and decides whether the release panics. Keep a database on which it does.
for (let attempt = 1; ; attempt++) {
  assert.ok(attempt <= MAX_ATTEMPTS, "The release opened every database");
  await call("createLargeHash");
  const error = await call("verifyLargeHash").then(
    () => undefined,
    (error) => error,
  );
  if (!error) continue;
  assert.match(error.message, /the table has room/);
  break;
}
