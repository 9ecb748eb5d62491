// Part of durable-object.mjs: CONFIG SET and ACL changes survive a restart of the object.
import assert from "node:assert/strict";
import { createHash } from "node:crypto";
import { describe, test } from "node:test";
import { BINARY, frame, Peer } from "./_websocket.mjs";

export const settingsSource = `
const warnings = [];
console.warn = (message) => warnings.push(message);

export class Configured extends CacheletObject {
  token = this.env.TOKEN;
  constructor(ctx, env) {
    super(ctx, env);
    Object.assign(this, fields.get(String(ctx.id)));
    if (this.atStart) ctx.blockConcurrencyWhile(async () => this.atStart.forEach((args) => this.db.call(...args)));
  }
  own(...args) {
    return this.db.call(...args);
  }
  async transaction(...commands) {
    await this.execute([["MULTI"], ...commands, ["EXEC"]]);
  }
  sql(query) {
    return this.ctx.storage.sql.exec(query).toArray();
  }
  rowsWrittenBy(...args) {
    const changes = () => this.sql("SELECT total_changes() AS n")[0].n;
    const before = changes();
    this.db.call(...args);
    return changes() - before;
  }
  warnings() {
    return warnings.join("\\n");
  }
  wipe() {
    return this.ctx.storage.deleteAll();
  }
  fall() {
    this.ctx.abort("on purpose");
  }
}
`;

const sha256 = (text) => createHash("sha256").update(text).digest("hex");

/** @param {(binding: string, fields?: object) => any} object creates an object and returns a proxy for its methods */
export function settingsTests(object, { url, port, token }) {
  const configured = (fields) => object("CONFIGURED", fields);
  const get = async (stub, name) => (await stub.call("CONFIG", "GET", name))[name];
  const tables = (stub) => stub.sql("SELECT name FROM sqlite_master WHERE name LIKE 'cachelet%'");
  const accepts = (stub, ...login) =>
    stub.call("AUTH", ...login).then(
      () => true,
      (error) => (/WRONGPASS/.test(error.message) ? false : Promise.reject(error)),
    );

  describe("stored settings", { concurrency: true }, () => {
    test("survive a restart, whichever route set them", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "MAXMEMORY", "10mb", "client-output-buffer-limit", "pubsub 1 1 1");
      await stub.call("CONFIG", "SET", "client-output-buffer-limit", "normal 2000 0 0");
      await stub.own("CONFIG", "SET", "lua-time-limit", 7, "save", "");
      await stub.transaction(["CONFIG", "SET", "hz", 20], ["ACL", "SETUSER", "gone"], ["ACL", "SETUSER", "ann"]);
      const body = JSON.stringify(["ACL", "SETUSER", "ann", "on", ">secret", "~a*", "(~b) +get)"]);
      const response = await fetch(`${url}/?${stub.query}&_token=${token}`, { method: "POST", body });
      assert.deepEqual(await response.json(), { result: "OK" });
      const peer = await Peer.open(port, { path: `/?${stub.query}&_token=${token}` });
      peer.send(frame(BINARY, "ACL DELUSER gone\r\nCONFIG SET notify-keyspace-events KEA\r\n"));
      assert.equal(await peer.text(9), ":1\r\n+OK\r\n");
      peer.socket.destroy();

      const state = async () => [await stub.call("CONFIG", "GET", "*"), await stub.call("ACL", "LIST")];
      const before = await state();
      await stub.redeploy();
      assert.deepEqual(await state(), before);
      assert.deepEqual([before[0].maxmemory, before[0].hz, before[1].length], ["10485760", "20", 2]);
      assert.deepEqual([await accepts(stub, "ann", "secret"), await accepts(stub, "ann", "wrong")], [true, false]);
    });

    test("hold no secret in clear", async () => {
      const stub = configured({ config: { requirepass: "clear-1", masterauth: "clear-2" }, token: undefined });
      await stub.call("CONFIG", "SET", "requirepass", "clear-3");
      for (const name of ["masterauth", "tls-key-file-pass"])
        await assert.rejects(
          stub.call("CONFIG", "SET", name, "clear-4"),
          new RegExp(`Set ${name} in the class's config`),
        );
      assert.equal(await get(stub, "masterauth"), "clear-2");
      await stub.call("ACL", "SETUSER", "ann", ">clear-6");
      const stored = JSON.stringify(await stub.sql("SELECT * FROM cachelet_settings"));
      assert.deepEqual([stored.includes("clear-"), stored.includes(sha256("clear-3"))], [false, true]);
      await stub.redeploy();
      assert.deepEqual([await accepts(stub, "clear-3"), await accepts(stub, "clear-1")], [true, false]);
      assert.deepEqual([await get(stub, "requirepass"), await get(stub, "masterauth")], ["", "clear-2"]);
      assert.deepEqual(await tables(stub), [{ name: "cachelet_settings" }]);
    });

    test("yield to a value that has changed in the class, permanently", async () => {
      const first = { config: { hz: 11, "lua-time-limit": 1, "repl-backlog-size": "2mb" } };
      const stub = configured(first);
      const names = ["hz", "busy-reply-threshold", "repl-backlog-size", "maxmemory-samples", "maxmemory", "timeout"];
      const values = () => Promise.all(names.map((name) => get(stub, name)));
      await stub.call("CONFIG", "SET", ...names.flatMap((name) => [name, name === "maxmemory" ? "9mb" : 30]));
      const config = { hz: 12, "lua-time-limit": 2, "repl-backlog-size": 2 << 20, "maxmemory-samples": 5 };
      await stub.redeploy({ config, memoryLimit: 32 << 20 });
      assert.deepEqual(await values(), ["12", "2", "30", "5", String(16 << 20), "30"]);
      await stub.redeploy(first);
      assert.deepEqual(await values(), ["11", "1", "30", "5", String(48 << 20), "30"]);
    });

    test("take a new password from the class, and keep the default user's permissions", async () => {
      const stub = configured({ config: { requirepass: "one" } });
      await stub.call("ACL", "SETUSER", "default", ">extra", "-flushall");
      await stub.redeploy();
      assert.deepEqual([await accepts(stub, "extra"), await get(stub, "requirepass")], [true, "one"]);
      for (let restarts = 0; restarts < 2; restarts++) {
        await stub.redeploy({ config: { requirepass: "two" } });
        const { passwords, commands } = await stub.call("ACL", "GETUSER", "default");
        assert.deepEqual([passwords, commands], [[sha256("two")], "+@all -flushall"]);
      }
    });

    test("exclude the constructor's changes, so that it can replace a password", async () => {
      const release = (password) => ({ atStart: [["ACL", "SETUSER", "ann", "on", `>${password}`]] });
      const stub = configured(release("one"));
      assert.deepEqual([await accepts(stub, "ann", "one"), await tables(stub)], [true, []]);
      await stub.call("ACL", "SETUSER", "bob");
      await stub.redeploy(release("two"));
      assert.deepEqual([await accepts(stub, "ann", "one"), await accepts(stub, "ann", "two")], [false, true]);
      assert.deepEqual(await stub.call("ACL", "USERS"), ["ann", "bob", "default"]);
    });

    test("override the constructor's users, until the constructor defines them differently", async () => {
      const users = ["ann", "bob", "default"];
      const release = (password) => ({ atStart: users.map((name) => ["ACL", "SETUSER", name, "on", `>${password}`]) });
      const stub = configured(release("one"));
      const logins = (password) => Promise.all(users.map((name) => accepts(stub, name, password)));
      await stub.call("ACL", "DELUSER", "ann");
      await stub.call("ACL", "SETUSER", "bob", "off");
      await stub.call("CONFIG", "SET", "requirepass", "changed");
      await stub.redeploy();
      assert.deepEqual(await logins("one"), [false, false, false]);
      assert.deepEqual(await logins("changed"), [false, false, true]);
      await stub.redeploy(release("two"));
      assert.deepEqual(await logins("two"), [true, true, true]);
      assert.deepEqual(await logins("one"), [false, false, false]);
    });

    test("override a user of the constructor that was stored before the constructor defined it", async () => {
      const release = (password) => ({ atStart: [["ACL", "SETUSER", "ann", "on", `>${password}`]] });
      const stub = configured();
      await stub.call("ACL", "SETUSER", "ann", "+get");
      await stub.redeploy(release("one"));
      await stub.call("ACL", "DELUSER", "ann");
      for (let restarts = 0; restarts < 2; restarts++) {
        await stub.redeploy();
        assert.equal(await accepts(stub, "ann", "one"), false);
      }
      await stub.redeploy(release("two"));
      assert.equal(await accepts(stub, "ann", "two"), true);
    });

    test("are cleared by deleteAll(), in memory too", async () => {
      const stub = configured({ config: { hz: 11, requirepass: "one" } });
      const state = async () => [await stub.call("CONFIG", "GET", "*"), await stub.call("ACL", "LIST")];
      const initial = await state();
      await stub.call("SET", "a", "1");
      await stub.call("CONFIG", "SET", "hz", 20, "requirepass", "two", "min-replicas-to-write", 1);
      await stub.call("ACL", "SETUSER", "ann");
      await stub.redeploy();
      await stub.call("CONFIG", "SET", "hz", 30, "appendonly", "no");
      await stub.call("ACL", "SETUSER", "bob");
      await stub.wipe();
      assert.deepEqual([await state(), await stub.call("DBSIZE"), await tables(stub)], [initial, 0, []]);
      await stub.call("SET", "b", "2");
      await stub.redeploy();
      assert.deepEqual([await state(), await stub.call("KEYS", "*")], [initial, ["b"]]);
    });

    test("write nothing unless something changes", async () => {
      const stub = configured({ config: { hz: 11 } });
      await stub.call("CONFIG", "SET", "hz", 11);
      await stub.call("ACL", "DELUSER", "nobody");
      await assert.rejects(stub.call("CONFIG", "SET", "timeout", 1, "hz", "x"), /CONFIG SET failed/);
      assert.deepEqual(await tables(stub), []);
      await stub.call("ACL", "SETUSER", "ann", "on");
      const rows = (rule) => stub.rowsWrittenBy("ACL", "SETUSER", "ann", rule);
      assert.deepEqual([await rows("on"), await rows("off")], [0, 1]);
    });

    test("apply before the data is loaded, and cannot prevent that", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "hash-max-listpack-value", 1000);
      await stub.call("HSET", "hash", "field", "x".repeat(500));
      await stub.call("SETRANGE", "long", 2 << 20, "x");
      await stub.call(
        "CONFIG",
        "SET",
        "proto-max-bulk-len",
        "1mb",
        "min-replicas-to-write",
        1,
        "maxmemory",
        1,
        "maxclients",
        1,
      );
      await stub.redeploy();
      assert.equal(await stub.call("OBJECT", "ENCODING", "hash"), "listpack");
      assert.equal(await stub.call("STRLEN", "long"), (2 << 20) + 1);
    });

    test("that are no longer valid are reported, and invalid users are disabled", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "hz", 20, "timeout", 5, "maxmemory-samples", 7, "requirepass", "one");
      await stub.call("ACL", "SETUSER", "ann", "on", "nopass");
      await stub.sql(`UPDATE cachelet_settings SET value = 'fast' WHERE name = 'hz';
        UPDATE cachelet_settings SET name = 'removed' WHERE name = 'timeout';
        UPDATE cachelet_settings SET value = value || ' -removed' WHERE kind = 'user'`);
      await stub.redeploy();
      assert.deepEqual([await get(stub, "hz"), await get(stub, "maxmemory-samples")], ["10", "7"]);
      assert.deepEqual([await accepts(stub, "default", "any"), await accepts(stub, "ann", "any")], [false, false]);
      const warnings = await stub.warnings();
      for (const subject of ['setting hz "fast"', "setting removed", "user default is invalid", "user ann is invalid"])
        assert.ok(warnings.includes(subject), warnings);
      await stub.call("ACL", "SETUSER", "ann", "on", "nopass");
      await stub.redeploy();
      assert.equal(await accepts(stub, "ann", "any"), true);
    });

    test("of a newer release are refused", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "hz", 20);
      await stub.sql("UPDATE cachelet_settings SET version = 2");
      await stub.redeploy();
      await assert.rejects(stub.call("PING"), /settings have version 2.*Nothing was changed/);
    });

    test("do not keep CONFIG SET from working on full storage, but users cannot change there", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "hz", 20);
      await stub.sql(`CREATE TRIGGER refuse BEFORE INSERT ON cachelet_settings
        BEGIN SELECT RAISE(ABORT, 'database or disk is full: SQLITE_FULL'); END`);
      await stub.call("CONFIG", "SET", "appendonly", "no");
      assert.equal(await get(stub, "appendonly"), "no");
      assert.match(await stub.warnings(), /because its storage is full/);
      await assert.rejects(stub.call("CONFIG", "SET", "requirepass", "one"), /could not be stored/);
    });

    test("fail the command if they cannot be written", async () => {
      const stub = configured();
      await stub.call("CONFIG", "SET", "hz", 20);
      await stub.sql(`CREATE TRIGGER refuse BEFORE INSERT ON cachelet_settings WHEN new.name = 'timeout'
        BEGIN SELECT RAISE(ABORT, 'on purpose'); END`);
      await assert.rejects(stub.call("CONFIG", "SET", "hz", 30, "timeout", 5), /could not be stored: on purpose/);
      assert.deepEqual([await get(stub, "hz"), await get(stub, "timeout")], ["20", "0"]);
      await stub.redeploy();
      assert.equal(await get(stub, "hz"), "20");
    });
  });
}
