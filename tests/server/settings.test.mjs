// Every accepted parameter either has an effect, or is documented and reported as having none.
// needs: redis8-server, valkey-server
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { referenceServer } from "../../scripts/servers.mjs";
import { filesBelow } from "../../scripts/shell.mjs";
import { until } from "../support/wait.mjs";
import { folder, servedRedis } from "../clients/_redis.mjs";
import { Raw, root, startServer } from "../clients/_server.mjs";

const read = (...path) => readFileSync(join(root, ...path), "utf8");

/** The rows of a parameter table in the engine's source, with the text of each. */
function rowsOf(file) {
  const rows = read("src/engine/admin/config", file).matchAll(
    /^ {4}(?:parameter|kept)\(\s*"([^"]+)",[^]*?(?=^ {4}\w|^\];)/gm,
  );
  return [...rows].map(([text, name]) => ({ name, text }));
}

const effective = rowsOf("table.rs");
const ignored = [...rowsOf("kept.rs"), ...rowsOf("later.rs")];
const serverOnly = effective.filter(({ text }) => text.includes(".server_only()"));
const namesOf = (rows) => rows.map(({ name }) => name).sort();

/** The names in the first column of a section's tables. */
function documented(heading) {
  const section = read("docs/configuration.md").split(`## ${heading}\n`)[1].split("\n## ")[0];
  const cells = section.match(/^\| `[a-z-]+`(?:, `[a-z\d-]+`)* \|/gm);
  return cells.flatMap((cell) => cell.match(/[a-z][a-z\d-]+/g)).sort();
}

test("the tables in the source list exactly the parameters that the engine accepts", () => {
  const db = openSync();
  const accepted = Object.keys(db.configGet("*")).map((name) =>
    db.instance.door.rarely((engine) => engine.canonical_name(name)),
  );
  assert.deepEqual([...new Set(accepted)].sort(), namesOf([...effective, ...ignored]));
  db.close();
});

test("the documentation lists exactly the ignored and the server-only parameters", () => {
  assert.deepEqual(documented("Parameters without effect"), namesOf(ignored));
  assert.deepEqual(documented("Server-only parameters"), namesOf(serverOnly));
});

test("every other parameter changes the engine when it is set, or is read by name", () => {
  const isProduct = (file) =>
    /\.(?:rs|ts)$/.test(file) && !/tests|generated|config[\\/](?:table|kept|later)/.test(file);
  const sources = ["src", "js"].flatMap((dir) => filesBelow(join(root, dir), isProduct).map((file) => read(dir, file)));
  const isRead = (name) => sources.some((source) => source.includes(`"${name}"`));
  const isApplied = (text) => !text.includes("looked_up") && /\|engine, \w+\|/.test(text.split(".check(")[0]);
  assert.deepEqual(namesOf(effective.filter(({ name, text }) => !isApplied(text) && !isRead(name))), []);
});

test("an application is warned once about each ignored or server-only parameter, unless it has its default", (t) => {
  const warn = t.mock.method(console, "warn", () => {});
  const warnings = () => warn.mock.calls.map((call) => call.arguments[0]);
  const db = openSync({ config: { "io-threads": 1, "protected-mode": "yes", hz: 20 } });
  db.configSet("rdbcompression", "yes");
  db.configSet("lazyfree-lazy-expire", "yes");
  assert.deepEqual(warnings(), []);
  openSync({ config: { "io-threads": 4, daemonize: "yes" } }).close();
  for (let i = 0; i < 2; i++) db.configSet("RDBcompression", "no");
  assert.throws(() => db.call("CONFIG", "SET", "dynamic-hz", "no", "hz", "x"), /CONFIG SET failed/);
  assert.deepEqual(warnings(), [
    "cachelet: the parameter io-threads has no effect",
    "cachelet: the parameter daemonize has no effect outside cachelet serve",
    "cachelet: the parameter rdbcompression has no effect",
  ]);

  for (const { name, text } of [...ignored, ...serverOnly]) {
    const choices = text.match(/(?<=")[^",]+(?=")/g).slice(1);
    for (const value of ["yes", "no", 2, 1000, "1 2 3", "now", ...choices]) {
      try {
        db.instance.door.configure(name, [value]);
      } catch {
        // The value does not suit this parameter.
      }
    }
    const isReported = warnings().some((warning) => warning.includes(` ${name} has no effect`));
    // Of these flags, one value is the default, and the other is refused or describes Cachelet.
    assert.equal(isReported, !/is_disabled|Flag.*\.always/.test(text), name);
  }
  db.close();
});

test("a server logs ignored parameters, and refuses features that it lacks", async () => {
  const server = await startServer({ args: ["--io-threads", "4", "--rdbcompression", "yes", "--tcp-backlog", "9"] });
  after(() => server.stop());
  const client = await Raw.open(server.port);
  for (const setting of ["tls-cluster yes", "import-mode yes", "rdma-port 1"])
    assert.match(String(await client.call("CONFIG", "SET", ...setting.split(" "))), /not supported by Cachelet/);
  await client.call("CONFIG", "SET", "dynamic-hz", "yes", "protected-mode", "no", "activedefrag", "yes");
  await until(() => server.output().includes("activedefrag"));
  assert.deepEqual(server.output().match(/ignored parameters.*|the parameter .*/g), [
    "ignored parameters: io-threads",
    "the parameter activedefrag has no effect",
  ]);
  await client.close();
});

test("protected mode refuses other machines while the default user has no password", (t) => {
  t.mock.method(console, "warn", () => {});
  const db = openSync();
  const ping = (address) => {
    let received = "";
    const transport = { write: (bytes) => Boolean((received += Buffer.from(bytes))), close() {} };
    const connection = db.instance.connect(transport, { address });
    connection.receive(Buffer.from("PING\r\n"));
    connection.close();
    return /\w+/.exec(received)[0];
  };
  // These only label in-memory connections.
  const remote = ["192.0.2.1:5", "::ffff:192.0.2.1:5", "[2001:db8::1]:5", "fe80::1%eth0:5"];
  const local = ["127.0.0.2:5", "::1:5", "[::1]:5", "::ffff:127.0.0.1:5", "/run/cachelet.sock:0"];
  assert.equal(ping(remote[0]), "PONG", "an embedded database decides for itself");
  db.instance.door.setHostParameter("bind", "*");
  for (const address of remote) assert.equal(ping(address), "DENIED", address);
  for (const address of local) assert.equal(ping(address), "PONG", address);
  assert.match(db.info("stats"), /^rejected_connections:4\r/m);
  db.configSet("requirepass", "secret");
  assert.equal(ping(remote[0]), "NOAUTH");
  db.call("CONFIG", "SET", "requirepass", "", "protected-mode", "no");
  assert.equal(ping(remote[0]), "PONG");
  db.close();
});

/** Parameters that belong to the running reference server. */
const LOCAL = /^(?:port|bind|dir|pidfile|logfile|unixsocket|replicaof|slaveof)$/;

for (const [kind, differentDefaults] of Object.entries({
  redis8: [],
  valkey: ["hide-user-data-from-log"],
})) {
  const { redis } = servedRedis(await referenceServer(kind));

  test(`a configuration file with every parameter of ${kind} starts a server, with the same values`, async () => {
    const pairs = (await (await redis()).link.call("CONFIG", "GET", "*")).map(String);
    const theirs = pairs.flatMap((name, at) => (at % 2 === 0 && !LOCAL.test(name) ? [[name, pairs[at + 1]]] : []));
    const dir = folder();
    writeFileSync(join(dir, "server.conf"), theirs.map(([name, value]) => `${name} "${value}"\n`).join(""));
    const server = await startServer({
      before: [join(dir, "server.conf")],
      args: ["--dir", dir, "--loglevel", "notice"],
    });
    after(() => server.stop());
    const client = await Raw.open(server.port);
    for (const [name, value] of theirs.filter(([name]) => name !== "loglevel"))
      assert.deepEqual(await client.call("CONFIG", "GET", name), [name, value]);
    await until(() => server.output().includes("Ready to accept"));
    const logged = /ignored parameters: (.*)/.exec(server.output())?.[1].split(", ") ?? [];
    assert.deepEqual(logged, differentDefaults);
    await client.close();
  });
}
