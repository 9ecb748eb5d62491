// TLS and Unix sockets, configured with Redis' parameters, for ioredis and `cachelet cli`. The server runs in Node and
// in Deno.
// needs: openssl
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { existsSync, mkdtempSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "node:tls";
import { after, before, describe, test } from "node:test";
import { Redis } from "ioredis";
import { certify } from "../support/certificates.mjs";
import { cli, freePort, startServer } from "../clients/_server.mjs";

const folder = mkdtempSync(join(tmpdir(), "cachelet-tls-"));
after(() => rmSync(folder, { recursive: true }));
const at = (name) => join(folder, name);

before(() => certify(folder));

const run = (...args) =>
  spawnSync(process.execPath, [cli, ...args], { encoding: "utf8", timeout: 60_000, cwd: folder });
const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";

for (const [platform, runner] of [
  ["Node", undefined],
  ["Deno", [deno, "run", "-A"]],
]) {
  describe(`a server in ${platform}`, () => {
    const start = (...args) =>
      startServer({ args: ["--dir", folder, "--save", "", ...args], ...(runner ? { runner } : {}) });
    const certificates = [
      "--tls-cert-file",
      "server.crt",
      "--tls-key-file",
      "server.key",
      "--tls-ca-cert-file",
      "ca.crt",
    ];

    test("TLS: clients need a certificate unless tls-auth-clients is no", async () => {
      const port = await freePort();
      const server = await start("--tls-port", String(port), ...certificates, "--tls-protocols", "TLSv1.3");
      assert.match(server.output(), new RegExp(`RESP {2}127\\.0\\.0\\.1:${port} {2}\\(TLS\\)`));
      const tls = {
        ca: readFileSync(at("ca.crt")),
        cert: readFileSync(at("client.crt")),
        key: readFileSync(at("client.key")),
      };
      const client = new Redis({ port, tls });
      const value = "x".repeat(1_000_000);
      assert.equal(await client.set("a", value), "OK");
      assert.equal(await client.get("a"), value);
      assert.deepEqual(await client.config("GET", "tls-port"), ["tls-port", String(port)]);
      await client.quit();
      const mine = ["--cacert", "ca.crt", "--cert", "client.crt", "--key", "client.key"];
      assert.equal(run("cli", "-p", String(port), ...mine, "strlen", "a").stdout, "1000000\n");
      assert.equal(run("cli", "-u", `rediss://localhost:${port}`, ...mine, "ping").stdout, "PONG\n");
      assert.notEqual(
        run("cli", "-p", String(port), "--cacert", "ca.crt", "ping").stdout,
        "PONG\n",
        "without a certificate of its own",
      );
      assert.match(
        run("cli", "-p", String(port), "--tls", "ping").stderr,
        /127\.0\.0\.1:\d+: /,
        "an authority that nobody knows",
      );
      assert.equal(await server.stop(), 0);

      const open = await start("--tls-port", String(port), ...certificates, "--tls-auth-clients", "no");
      assert.equal(run("cli", "-p", String(port), "--cacert", "ca.crt", "ping").stdout, "PONG\n");
      assert.equal(run("healthcheck", "-p", String(port), "--insecure").status, 0);
      assert.equal(await open.stop(), 0);
    });

    test("a Unix socket gets its permissions, is reused after a kill, and belongs to one server at a time", async () => {
      const path = at(`${platform}.sock`);
      const args = ["--unixsocket", `${platform}.sock`, "--unixsocketperm", "700"];
      const killed = await start(...args);
      assert.equal(statSync(path).mode & 0o777, 0o700);
      killed.child.kill("SIGKILL");
      await once(killed.child, "exit");
      assert.ok(existsSync(path));

      const server = await start(...args);
      const client = new Redis({ path });
      assert.equal(await client.incr("n"), 1);
      assert.ok((await client.client("LIST")).includes(` addr=${path}:0 `));
      await client.quit();
      assert.equal(run("cli", "-s", path, "get", "n").stdout, "1\n");
      await assert.rejects(start(...args), /is already in use/);
      assert.equal(run("cli", "-s", path, "get", "n").stdout, "1\n");
      assert.equal(await server.stop(), 0);
      assert.ok(!existsSync(path));
      assert.match(run("cli", "-s", path, "ping").stderr, /no server is listening at .*\.sock/);
    });
  });
}

test("CONFIG SET replaces the certificate while the server runs", async () => {
  const port = await freePort();
  const paths = (name) => ["tls-cert-file", at(`${name}.crt`), "tls-key-file", at(`${name}.key`)];
  const server = await startServer({
    args: [
      "--tls-port",
      String(port),
      ...paths("server").map((word, index) => (index % 2 === 0 ? `--${word}` : word)),
      "--tls-auth-clients",
      "no",
    ],
  });
  const shown = () =>
    new Promise((done, fail) => {
      const socket = connect({ port, host: "127.0.0.1", ca: readFileSync(at("ca.crt")) }, () =>
        done(socket.getPeerCertificate().subject.CN),
      );
      socket.on("secureConnect", () => socket.end()).on("error", fail);
    });
  assert.equal(await shown(), "server");
  const client = new Redis({ port: server.port });
  await client.config("SET", ...paths("client"));
  assert.equal(await shown(), "client");
  await assert.rejects(
    client.config("SET", "hz", "20", "tls-cert-file", at("none.crt")),
    /possibly related to argument 'tls-cert-file'\) - Unable to update TLS configuration/,
  );
  assert.equal(await shown(), "client");
  assert.deepEqual(await client.config("GET", "tls-cert-file", "hz"), ["tls-cert-file", at("client.crt"), "hz", "10"]);
  await client.quit();
  assert.equal(await server.stop(), 0);
});

test("errors name the missing or invalid TLS setting", () => {
  const refused = (args, text) =>
    assert.match(run("serve", "--http-port", "0", "--tls-port", "1", ...args).stderr, text);
  refused([], /requires tls-cert-file|tls-auth-clients/);
  refused(["--tls-auth-clients", "no"], /requires tls-cert-file/);
  refused(["--tls-auth-clients", "no", "--tls-cert-file", "none.crt"], /tls-cert-file: ENOENT/);
  refused(["--tls-auth-clients", "maybe"], /one of the following: no, yes, optional/);
  refused(["--tls-protocols", "SSLv3", "--tls-auth-clients", "no"], /only TLSv1\.2 and TLSv1\.3 are supported/);
  refused(["--tls-cluster", "yes"], /not supported by Cachelet/);
});
