// The TLS and Unix socket options of serve() and listen(). tls.test.mjs covers the flags of `cachelet serve`.
// needs: openssl
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync, statSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { after, test } from "node:test";
import * as tls from "node:tls";
import { open } from "cachelet";
import { listen, serve } from "cachelet/server";
import { folder } from "../clients/_redis.mjs";
import { certify } from "../support/certificates.mjs";

const db = await open();
after(() => db.close());

/** Creates an authority, with a certificate for a server and one for a client. */
function authority() {
  const dir = folder();
  certify(dir);
  const read = (name) => readFileSync(join(dir, name), "utf8");
  const pair = (name) => ({ cert: read(`${name}.crt`), key: read(`${name}.key`) });
  return { ca: read("ca.crt"), server: pair("server"), client: pair("client") };
}

const first = authority();

async function responds(socket) {
  socket.write("PING\r\n");
  const [reply] = await Promise.race([once(socket, "data"), once(socket, "close")]).catch(() => []);
  socket.destroy();
  return String(reply) === "+PONG\r\n";
}

const respondsOverTls = ({ port }, options) =>
  responds(tls.connect({ host: "127.0.0.1", port, ca: first.ca, ...options }));

async function closedAfter(t, starting) {
  const server = await starting;
  t.after(() => server.close());
  return server;
}

test("serve() with `ca` requires a client certificate", async (t) => {
  const options = { port: "none", httpPort: "none", tlsPort: 0, tls: { ...first.server, ca: first.ca } };
  const [listener] = (await closedAfter(t, serve(db, options))).resp;
  assert.equal(await respondsOverTls(listener, first.client), true);
  assert.equal(await respondsOverTls(listener), false);
});

test("listen() applies `clients` and `minVersion`", async (t) => {
  const options = { ...first.server, ca: [first.ca], clients: "optional", minVersion: "TLSv1.3" };
  const listener = await closedAfter(t, listen(db, { port: 0, tls: options }));
  assert.equal(await respondsOverTls(listener), true);
  assert.equal(await respondsOverTls(listener, { maxVersion: "TLSv1.2" }), false);
});

test("renew() replaces the certificate, `maxVersion` and `ciphers`", async (t) => {
  const listener = await closedAfter(t, listen(db, { port: 0, tls: first.server }));
  const { ca, server } = authority();
  listener.renew({
    ...server,
    maxVersion: "TLSv1.2",
    ciphers: "ECDHE-ECDSA-AES128-GCM-SHA256",
    preferServerCiphers: true,
  });
  assert.equal(await respondsOverTls(listener, { ca }), true);
  assert.equal(await respondsOverTls(listener), false);
  assert.equal(await respondsOverTls(listener, { ca, minVersion: "TLSv1.3" }), false);
  assert.equal(await respondsOverTls(listener, { ca, ciphers: "ECDHE-ECDSA-AES256-GCM-SHA384" }), false);
});

const UNIX_SOCKETS = {
  "serve()": (path) => serve(db, { port: "none", httpPort: "none", unixSocket: path, unixSocketMode: 0o640 }),
  "listen()": (path) => listen(db, { path, mode: 0o640 }),
};

for (const [name, start] of Object.entries(UNIX_SOCKETS)) {
  test(`${name} creates a Unix socket with the given permissions`, async (t) => {
    const path = join(folder(), "socket");
    await closedAfter(t, start(path));
    assert.equal(await responds(connect(path)), true);
    assert.equal(statSync(path).mode & 0o777, 0o640);
  });
}
