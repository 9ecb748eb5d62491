// `cachelet serve` persists runtime changes as Redis does: users with ACL SAVE, and parameters with CONFIG REWRITE.
// needs: redis-server
import assert from "node:assert/strict";
import {
  chmodSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, describe } from "node:test";
import { until } from "../replication/servers.mjs";
import { Raw, startServer } from "../clients/_server.mjs";
import { sampledTest } from "../memory/support/selection.mjs";

const test = sampledTest(/^ACL SAVE/, /^DEBUG LOADAOF/);

const deno = process.env.CACHELET_DENO ?? "node_modules/.bin/deno";
const root = mkdtempSync(join(tmpdir(), "cachelet-server-files-"));
after(() => rmSync(root, { recursive: true }));
const file = (name, text) => {
  const path = join(root, name);
  writeFileSync(path, text);
  return path;
};
/** Starts a server, runs `work` and stops the server. */
const served = async (options, work) => {
  const server = await startServer(options);
  const raw = await Raw.open(server.port);
  try {
    await work(
      (...command) => raw.call(...command).then((reply) => (reply instanceof Error ? reply.message : reply)),
      server,
    );
  } finally {
    await raw.close();
    await server.stop();
  }
};

for (const [name, runner] of [
  ["Node", [process.execPath]],
  ["Deno", [deno, "run", "-A"]],
]) {
  describe(`a server in ${name}`, () => {
    test("ACL SAVE writes users to the aclfile, and startup and ACL LOAD read them", async () => {
      const path = file(`${name}.acl`, "user ada on >first ~* +get\n");
      chmodSync(path, 0o640);
      const options = { runner, args: ["--dir", root, "--aclfile", `${name}.acl`] };
      await served(options, async (ask, server) => {
        assert.deepEqual(await ask("CONFIG", "GET", "aclfile"), ["aclfile", `${name}.acl`]);
        assert.equal(
          await ask("ACL", "SETUSER", "eve", "on", ">second", "~a:*", "(%R~b:* +get)", "+@read", "-keys"),
          "OK",
        );
        const users = await ask("ACL", "LIST");
        assert.equal(await ask("ACL", "SAVE"), "OK");
        assert.equal(readFileSync(path, "utf8"), `${users.join("\n")}\n`);
        assert.equal(statSync(path).mode & 0o777, 0o640);

        const [ada, eve] = [await Raw.open(server.port), await Raw.open(server.port)];
        assert.deepEqual(
          [await ada.call("AUTH", "ada", "first"), await eve.call("AUTH", "eve", "second")],
          ["OK", "OK"],
        );
        // An invalid file changes nothing.
        writeFileSync(path, "user ada on\nuser ada off\nuse x\nuser bob +nothing\n");
        assert.equal(
          await ask("ACL", "LOAD"),
          `ERR WARNING: Duplicate user 'ada' found on line 2. ${name}.acl:3 should start with user keyword followed by the username. ${name}.acl:4: Error in applying operation '+nothing': Unknown command or category name in ACL. WARNING: ACL errors detected, no change to the previously active ACL rules was performed`,
        );
        assert.deepEqual(await ask("ACL", "LIST"), users);
        writeFileSync(path, `${users.filter((user) => !user.startsWith("user ada")).join("\n")}\n`);
        assert.equal(await ask("ACL", "LOAD"), "OK");
        await ada.closed;
        assert.equal(await eve.call("GET", "b:1"), null, "who is still there stays connected");
        await eve.close();
      });
      await served(options, async (ask) => {
        assert.deepEqual(await ask("ACL", "USERS"), ["default", "eve"]);
        assert.equal(await ask("AUTH", "eve", "second"), "OK");
      });
      const refused = (args, why) => assert.rejects(startServer({ ...options, ...args }), why);
      await refused(
        { args: ["--aclfile", join(root, "none.acl")] },
        /Error loading ACLs, opening file '.*none.acl': No such file or directory/,
      );
      await refused({ args: ["--aclfile", file("bad.acl", "nobody\n")] }, /bad.acl:1 should start with user keyword/);
      await refused({ before: [file("both.conf", `aclfile ${path}\nuser x on\n`)], args: [] }, /one of the two/);
    });

    test("CONFIG REWRITE writes parameters to the server's configuration file", async () => {
      const real = file(
        `${name}.conf`,
        `# mine\nmaxclients 77\nhz 20\ndatabases 3\nsave 60 1\nsave 300 10\n# the end\n`,
      );
      const path = join(root, `${name}-link.conf`);
      symlinkSync(real, path);
      const options = { runner, before: [path], args: ["--dir", mkdtempSync(join(root, "dir-"))] };
      const set = {
        maxclients: "99",
        hz: "10",
        requirepass: 'p "w\\é',
        "notify-keyspace-events": "AKE",
        save: "60 2 900 1",
        "client-output-buffer-limit": "normal 2000000 1000000 3 replica 4 5 6 pubsub 7000000 8000 9",
      };
      let users;
      await served(options, async (ask) => {
        assert.equal(await ask("CONFIG", "SET", ...Object.entries(set).flat()), "OK");
        assert.equal(await ask("ACL", "SETUSER", "ada", "on", ">x", '~a"b', "(~c +get)"), "OK");
        users = await ask("ACL", "LIST");
        assert.equal(await ask("CONFIG", "REWRITE"), "OK");
        const text = readFileSync(path, "utf8");
        assert.match(
          text,
          /^# mine\nmaxclients 99\nhz 10\ndatabases 3\nsave 60 2 900 1\n# the end\n\n# Generated by CONFIG REWRITE\n/,
        );
        assert.equal(await ask("CONFIG", "REWRITE"), "OK");
        assert.equal(readFileSync(path, "utf8"), text);
        assert.match(await ask("ACL", "SAVE"), /^ERR This Redis instance is not configured to use an ACL file/);
      });
      assert.equal(readFileSync(real, "utf8"), readFileSync(path, "utf8"));
      await served(options, async (ask) => {
        assert.match(await ask("GET", "a"), /^NOAUTH/);
        assert.equal(await ask("AUTH", set.requirepass), "OK");
        for (const [name, value] of Object.entries(set))
          assert.equal((await ask("CONFIG", "GET", name))[1], value.replace("replica", "slave"), name);
        assert.deepEqual(await ask("ACL", "LIST"), users);
      });
      await served({ runner }, async (ask) =>
        assert.equal(await ask("CONFIG", "REWRITE"), "ERR The server is running without a config file"),
      );
    });

    test("DEBUG LOADAOF reloads the log, and changes nothing if it is corrupt", async () => {
      const dir = mkdtempSync(join(root, "log-"));
      const debug = ["--enable-debug-command", "yes"];
      await served(
        { runner, args: [...debug, "--dir", dir, "--storage", "data", "--appendonly", "yes"] },
        async (ask) => {
          await ask("SET", "old", "1");
          assert.equal(await ask("BGREWRITEAOF"), "Background append only file rewriting started");
          // Otherwise the snapshot could include the next writes, and leave no log to corrupt.
          await until("the rewrite is done", async () =>
            /aof_rewrite_in_progress:0/.test(await ask("INFO", "persistence")),
          );
          await ask("SET", "a", "1", "PX", "100000");
          await ask(
            "FUNCTION",
            "LOAD",
            "#!lua name=one\nredis.register_function('one', function() return redis.call('incr', 'n') end)",
          );
          await ask("FCALL", "one", "0");
          const [digest, stats] = [await ask("DEBUG", "DIGEST"), await ask("INFO", "commandstats")];
          assert.equal(await ask("DEBUG", "LOADAOF"), "OK");
          assert.equal(await ask("DEBUG", "DIGEST"), digest);
          assert.equal(
            /cmdstat_set:calls=\d+/.exec(await ask("INFO", "commandstats"))[0],
            /cmdstat_set:calls=\d+/.exec(stats)[0],
            "nothing is counted twice",
          );
          assert.equal(await ask("FCALL", "one", "0"), 2);
          const log = join(
            dir,
            "data",
            readdirSync(join(dir, "data"))
              .filter((name) => name.startsWith("log_"))
              .at(-1),
          );
          const bytes = readFileSync(log);
          bytes[20] ^= 1;
          writeFileSync(log, bytes);
          const now = await ask("DEBUG", "DIGEST");
          assert.equal(await ask("DEBUG", "LOADAOF"), "ERR Error trying to load the AOF files, check server logs.");
          assert.equal(await ask("DEBUG", "DIGEST"), now);
        },
      );
      await served({ runner, args: debug }, async (ask) =>
        assert.equal(await ask("DEBUG", "LOADAOF"), "ERR Error trying to load the AOF files, check server logs."),
      );
    });

    test("syslog-enabled sends every line to syslog with its priority", async () => {
      const dir = mkdtempSync(join(root, "syslog-"));
      writeFileSync(join(dir, "logger"), `#!/bin/sh\nexec cat >> "${dir}/$4"\n`, { mode: 0o755 });
      const args = [
        "--enable-debug-command",
        "yes",
        "--syslog-enabled",
        "yes",
        "--syslog-ident",
        "cache",
        "--syslog-facility",
        "local3",
      ];
      await served({ runner, args, env: { PATH: `${dir}:${process.env.PATH}` } }, async (ask) => {
        await ask("DEBUG", "LOG", "hello");
      });
      const lines = (name) => (existsSync(join(dir, name)) ? readFileSync(join(dir, name), "utf8") : "");
      await until(
        "the lines are there",
        () =>
          lines("local3.warning").includes("DEBUG LOG: hello\n") &&
          /^Ready to accept connections$/m.test(lines("local3.notice")),
      );
      rmSync(join(dir, "logger"));
      await served({ runner, args, env: { PATH: dir } }, async (ask, server) => {
        await until("it says so", () => server.output().includes("cannot write to syslog: logger is missing"));
      });
    });
  });
}

test("CONFIG REWRITE with --workers names the reason, and leaves the file unchanged", async () => {
  const path = file("workers.conf", "hz 11\n");
  await served({ workers: 2, before: [path] }, async (ask) => {
    assert.equal(await ask("CONFIG", "SET", "hz", "12"), "OK");
    assert.match(await ask("CONFIG", "REWRITE"), /^ERR .*not supported with --workers/);
  });
  assert.equal(readFileSync(path, "utf8"), "hz 11\n");
});
