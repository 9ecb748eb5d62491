// @ts-check
// A credential that comes from an unset or empty variable never leaves a server open.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { upgradeWebSocket } from "cachelet/http";
import { serve } from "cachelet/server";

/** @type {any[]} */
const MISSING = [undefined, ""];

test("upgradeWebSocket() requires a token, a password or an explicit null", async (t) => {
  const db = await open();
  t.after(() => db.close());
  const plain = new Request("https://cache.test");
  for (const options of [undefined, {}, ...MISSING.map((token) => ({ token }))])
    assert.throws(() => upgradeWebSocket(plain, db, options), { name: "TypeError", message: /Pass token: null/ });
  const upgrade = new Request(plain, { headers: { upgrade: "websocket" } });
  assert.equal(upgradeWebSocket(upgrade, db, { token: "secret" }).status, 401);
  assert.equal(upgradeWebSocket(plain, db, { token: null }).status, 426);
  db.call("CONFIG", "SET", "requirepass", "secret");
  assert.equal(upgradeWebSocket(plain, db).status, 426);
});

test("serve() refuses a missing credential, unless another one protects the port", async (t) => {
  const db = await open();
  t.after(() => db.close());
  const ports = /** @type {const} */ ({ port: "any", httpPort: "any" });
  for (const name of ["httpToken", "httpReadOnlyToken", "requirepass"])
    for (const value of MISSING)
      await assert.rejects(serve(db, { ...ports, [name]: value }), new RegExp(`${name} option .* undefined or empty`));
  const server = await serve(db, { ...ports, httpToken: "secret", httpReadOnlyToken: MISSING[0] });
  t.after(() => server.close());
  assert.equal((await fetch(`http://127.0.0.1:${server.http[0].port}/ping`)).status, 401);
});
