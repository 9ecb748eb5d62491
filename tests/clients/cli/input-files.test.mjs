// The CLI reads files as editors, shells and Redis itself save them.
// needs: redis8-server
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { mkdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { after, describe, test } from "node:test";
import { gzipSync } from "node:zlib";
import { RequestSplitter } from "../../../dist/cli/client/requests.js";
import { utf8 } from "../../../dist/cli/input.js";
import { tlsOptions } from "../../../dist/cli/serve/tls.js";
import { dataFiles } from "../../../dist/cli/transfer/log-files.js";
import { openSync } from "../../../dist/platform/node.js";
import { importParts, importRdb } from "../../../dist/rdb.js";
import { encodeCommands } from "../../../dist/resp/codec.js";
import { referenceServer } from "../../../scripts/servers.mjs";
import { folder, Link, servedRedis } from "../_redis.mjs";
import { cli, startServer } from "../_server.mjs";
import { fails, sampleFile, succeeds } from "../../persistence/backup/transfer.mjs";

const { redis } = servedRedis(await referenceServer("redis8"));

const resp = (...commands) => Buffer.from(encodeCommands(commands.map((line) => line.split(" "))));
const bytewise = (bytes) => Array.from(bytes, (byte) => Uint8Array.of(byte));

/** The encodings and line endings with which an editor might save `text`, which has LF line endings. */
const savedAs = (text) => ({
  LF: Buffer.from(text),
  CRLF: Buffer.from(text.replaceAll("\n", "\r\n")),
  CR: Buffer.from(text.replaceAll("\n", "\r")),
  mixed: Buffer.from(text.replace("\n", "\r\n")),
  "no last line ending": Buffer.from(text.trimEnd()),
  "blank lines": Buffer.from(`${text}\n  \n\n`),
  "trailing spaces": Buffer.from(text.replaceAll("\n", " \n")),
  "byte order mark": Buffer.from(`\ufeff${text}`),
  "UTF-16": Buffer.from(`\ufeff${text.trimEnd()}`, "utf16le"),
  "UTF-16 without a mark": Buffer.from(text, "utf16le"),
});

function write(directory, name, contents) {
  writeFileSync(join(directory, name), contents);
  return join(directory, name);
}

const client = (port, args, input) =>
  new Promise((resolve) => {
    const command = [cli, "cli", "-h", "127.0.0.1", "-p", String(port), ...args];
    execFile(process.execPath, command, { timeout: 60_000 }, (error, stdout, stderr) =>
      resolve({ status: error ? error.code : 0, stdout, stderr }),
    ).stdin.end(input);
  });

/** Returns what `--pipe` would send. It must not depend on how the input is divided. */
async function split(input) {
  const results = [];
  for (const parts of [[Buffer.from(input)], bytewise(Buffer.from(input))]) {
    const [requests, sent] = [new RequestSplitter(), []];
    for await (const part of requests.split(utf8(parts))) sent.push(part);
    results.push({ sent: Buffer.concat(sent).toString(), count: requests.count, problem: requests.problem });
  }
  assert.deepEqual(results[1], results[0]);
  return results[0];
}

describe("--pipe", () => {
  test("sends complete lines, however they were saved", async () => {
    for (const [name, input] of Object.entries(savedAs("SET a grüezi\nSET price 25\n"))) {
      const { sent, count, problem } = await split(input);
      assert.match(sent, /^SET a grüezi ?\r?\nSET price 25\s*\n$/, name);
      assert.deepEqual([count, problem], [2, undefined], name);
    }
  });

  test("never sends part of a RESP command", async () => {
    const [first, second] = [resp("SET a \r\n*1\r"), resp("SET price 25")];
    for (let length = 1; length <= second.length; length++) {
      const { sent, problem } = await split(Buffer.concat([first, second.subarray(0, length)]));
      const isComplete = length >= second.length - 2;
      assert.equal(sent, isComplete ? `${first}${second}` : `${first}`);
      assert.equal(problem, isComplete ? undefined : "stopped before command 2: the input ends in the middle of it");
    }
  });

  test("names the cause of malformed RESP", async () => {
    for (const [input, cause] of [
      ["*1\n$4\nPING\n", /CRLF, not LF/],
      ["*1\r$4\rPING\r", /CRLF, not CR/],
      ["*2\r\n$4\r\nECHO\r\n$1\r\nü\r\n", /Lengths count bytes/],
      ["*1 \r\n", /a number after/],
      ["*1\r\nPING\r\n", /expected \$/],
    ]) {
      const { sent, problem } = await split(input);
      assert.equal(sent, "");
      assert.match(problem, cause);
    }
  });

  test("exits whatever state the input leaves, on Cachelet and on Redis", async (t) => {
    const ours = await startServer({ args: ["--requirepass", "secret"] });
    t.after(() => ours.stop());
    const theirs = await redis();
    await theirs.link.call("CONFIG", "SET", "requirepass", "secret");
    const check = async ({ port }) => {
      const pipe = (input) => client(port, ["-a", "secret", "--pipe"], input);
      const expected = { status: 0, stdout: "errors: 0, replies: 2\n", stderr: "" };
      assert.deepEqual(await pipe("SET a 1\r\nSET price 25"), expected);
      for (const mode of ["OFF", "SKIP"])
        assert.deepEqual(await pipe(resp("SET a 1", "SET price 25", `CLIENT REPLY ${mode}`)), expected, mode);
      for (const [input, message] of [
        [resp("SET a 2", "SET price 99").subarray(0, -3), /stopped before command 2/],
        ["MULTI\nSET price 99\n", /ends before EXEC/],
      ]) {
        const { status, stderr } = await pipe(input);
        assert.match(stderr, message);
        assert.equal(status, 1);
      }
      const refused = await client(port, ["--pipe"], "SET price 99\n");
      assert.match(refused.stdout, /^NOAUTH .*\nerrors: 1, replies: 1\n$/);
      assert.equal((await client(port, ["-a", "secret", "mget", "a", "price"])).stdout, "2\n25\n");
    };
    await Promise.all([ours, theirs].map(check));
  });
});

test("command lines keep their bytes, and only ASCII white space separates arguments", async () => {
  const { port, link } = await redis();
  const values = [Buffer.from("grüezi", "latin1"), Buffer.from("山田\u3000太郎"), Buffer.from("1\u00a0000\u2028à")];
  await client(port, [], Buffer.concat(values.flatMap((value) => [Buffer.from("\nRPUSH list "), value])));
  assert.deepEqual(await link.call("LRANGE", "list", 0, -1), values);
});

describe("a server's files", async () => {
  const directory = folder();
  const comment = Buffer.from("# Grüße aus Zürich\r\n", "latin1");
  const config = write(directory, "redis.conf", Buffer.concat([comment, Buffer.from("hz 20\r\n")]));
  const users = write(directory, "users.acl", "");
  const server = await startServer({ before: [config], args: ["--aclfile", users] });
  const link = await Link.open(server.port);
  after(() => (link.close(), server.stop()));

  test("CONFIG REWRITE preserves lines that are not UTF-8", async () => {
    await link.call("CONFIG", "SET", "hz", 30);
    await link.call("CONFIG", "REWRITE");
    assert.deepEqual(readFileSync(config).subarray(0, comment.length), comment);
    assert.match(readFileSync(config, "latin1"), /^hz 30$/m);
  });

  test("ACL files", async () => {
    const text = "# Users\nuser default on nopass ~* &* +@all\n  #user ada off\nuser ada on >grüezi ~* +@all\n";
    for (const [name, bytes] of Object.entries(savedAs(text))) {
      await link.call("ACL", "DELUSER", "ada");
      writeFileSync(users, bytes);
      await link.call("ACL", "LOAD");
      assert.equal(await link.ask("AUTH", "ada", "grüezi"), "OK", name);
      await link.call("AUTH", "default", "any");
    }
  });

  test("PEM files", () => {
    const path = write(directory, "any.pem", savedAs("-----BEGIN\n")["UTF-16"]);
    const { cert } = tlsOptions({ "tls-cert-file": path, "tls-key-file": path, "tls-auth-clients": "no" });
    assert.equal(String(cert), "-----BEGIN");
  });

  test("-x decodes Lua source, but no value", async () => {
    const source = Buffer.from("\ufeff#!lua name=a\r\nredis.register_function('f', function() end)\r\n", "utf16le");
    assert.equal((await client(server.port, ["-x", "function", "load", "replace"], source)).stdout, "a\n");
    const { stdout } = await client(server.port, ["-x", "SCRIPT", "LOAD"], "\ufeff-- seven\r\nreturn 7");
    assert.equal(await link.call("EVALSHA", stdout.trim(), 0), 7);
    await client(server.port, ["-x", "set", "source"], source);
    assert.deepEqual(Buffer.from(await link.call("GET", "source")), source);
  });

  test("a command that fails for the encoding of its JSON names the cause", async () => {
    const json = '{"city":"Zürich"}\r\n';
    const utf16 = (text) => Buffer.from(text, "utf16le");
    for (const [input, cause] of [
      [Buffer.from(`\ufeff${json}`), /last argument starts with a byte order mark/],
      [utf16(`\ufeff${json}`), /last argument is UTF-16LE/],
      [utf16(json), /last argument is UTF-16LE/],
      [utf16(`\ufeff${json}`).swap16(), /last argument is UTF-16BE/],
      [utf16(json).swap16(), /last argument is UTF-16BE/],
    ]) {
      const { status, stdout, stderr } = await client(server.port, ["-e", "-x", "JSON.SET", "doc", "$"], input);
      assert.match(stderr, cause);
      assert.deepEqual([status, /line 1 column/.test(stdout)], [1, true]);
      const piped = await client(server.port, ["--pipe"], encodeCommands([["JSON.SET", "doc", "$", input]]));
      assert.match(piped.stderr, /byte order mark or is UTF-16/);
    }
    const inArgument = await client(server.port, ["JSON.SET", "doc", "$", "\ufeff{}", "NX"], "");
    assert.match(inArgument.stderr, /argument 3 starts with a byte order mark/);
    assert.match((await client(server.port, [], "JSON.SET doc $ '\ufeff{}'\n")).stderr, /byte order mark/);
  });

  test("the encoding is not blamed for other failures, or after success", async () => {
    for (const [args, input] of [
      [["JSON.SET", "doc", "$"], "{"],
      [["RESTORE", "doc", "0"], Buffer.from("0001610c0000000000000000", "hex")],
      [["SET", "doc"], "\ufeff{}"],
    ])
      assert.equal((await client(server.port, ["-x", ...args], input)).stderr, "", args[0]);
  });
});

describe("import", () => {
  test("manifests", () => {
    const directory = folder();
    const parts = ["a.aof", "b.aof"].map((name) => write(directory, name, ""));
    write(directory, "._a.manifest", "\0\x05\x16\x07");
    for (const [name, bytes] of Object.entries(savedAs("# c\nfile a.aof seq 1 type b\nfile b.aof seq 1 type i\n"))) {
      for (const path of [write(directory, "a.MANIFEST", bytes), directory])
        assert.deepEqual(
          dataFiles(path).map((file) => file.path),
          parts,
          name,
        );
    }
  });

  test("a log whose last part is empty, as after a rewrite", async (t) => {
    const db = openSync();
    t.after(() => db.close());
    assert.equal((await importParts(db, [[], []])).keys, 0);
    assert.equal((await importParts(db, [sampleFile(3), []])).keys, 3);
  });

  test("a log that is older than dump.rdb must be named", async () => {
    const directory = folder();
    const logs = join(directory, "appendonlydir");
    mkdirSync(logs);
    write(logs, "a.manifest", "file a.aof seq 1 type b\nfile b.aof seq 1 type i\n");
    const [base, last] = [write(logs, "a.aof", resp("SET a 1")), write(logs, "b.aof", resp("SET b 1"))];
    const snapshot = write(directory, "dump.rdb", sampleFile(3));
    for (const [at, path] of [base, last, snapshot].entries()) utimesSync(path, 1000 + at, 1000 + at);
    const imported = (path) => succeeds("import", path, "--storage", folder());
    await fails(/dump\.rdb \(1970.* is newer than .*b\.aof \(1970/, "import", directory, "--storage", folder());
    assert.match(await imported(logs), /holds 2 keys/);
    assert.match(await imported(snapshot), /holds 3 keys/);
    utimesSync(last, 2000, 2000);
    assert.match(await imported(directory), /holds 2 keys/);
  });

  test("an import that lacks the end of a log or a module's data fails", async (t) => {
    const log = Buffer.concat([resp("SET a 1"), Buffer.from("*3\r\n")]);
    // The key "k" with metadata of the module ABCD. A checksum of zero is not checked.
    const metadata = "\xf3\x01\x01\x83\x10\x00\0";
    const rdb = Buffer.from(`REDIS0013${metadata}\0\x01k\x01v\xff${"\0".repeat(8)}`, "latin1");
    const [logPath, rdbPath] = [write(folder(), "a.aof", log), write(folder(), "a.rdb", rdb)];
    await fails(/holds 1 keys[^]*not imported: .*incomplete command/, "import", logPath, "--storage", folder());
    await fails(/holds 1 keys[^]*not imported: .*ABCD.*--skip-unsupported/, "import", rdbPath, "--storage", folder());
    await succeeds("import", rdbPath, "--storage", folder(), "--skip-unsupported");
    const db = openSync();
    t.after(() => db.close());
    for (const target of [db, db.asyncClient()]) {
      await assert.rejects(importRdb(target, log), /incomplete command .* truncate it to 27 bytes/);
      await assert.rejects(importRdb(target, rdb), /ABCD\. Use skipUnsupported/);
      assert.equal(db.dbsize(), 0);
      assert.deepEqual((await importRdb(target, rdb, { skipUnsupported: true })).modules, ["ABCD"]);
      assert.equal(db.del("k"), 1);
    }
  });

  test("an RDB file may end with white space or a transfer's delimiter", async (t) => {
    const db = openSync();
    t.after(() => db.close());
    for (const trailer of ["\n", "\r\n \r\n", "0123456789abcdef".repeat(3).slice(0, 40)]) {
      const file = Buffer.concat([sampleFile(3), Buffer.from(trailer)]);
      for (const source of [file, bytewise(file)])
        assert.equal((await importRdb(db, source, { replace: true })).keys, 3);
    }
    db.flushall();
    for (const trailer of ["abc", `${"\n".repeat(300)}x`]) {
      db.call("FUNCTION", "FLUSH");
      await assert.rejects(importRdb(db, [sampleFile(3), Buffer.from(trailer)]), /expected RDB data or a command/);
    }
  });

  test("errors name what was done to a file", async (t) => {
    const db = openSync();
    t.after(() => db.close());
    const log = String(resp("SET a 1"));
    for (const [file, cause] of [
      [gzipSync(sampleFile(1)), /compressed/],
      [Buffer.from(`\ufeff${log}`, "utf16le"), /UTF-16/],
      [`\ufeff${log}`, /byte order mark/],
      [log.replaceAll("\r", ""), /exactly CRLF/],
      [log.replaceAll("\n", ""), /exactly CRLF/],
      [`${log}\n`, /at byte 27\. Remove the blank line/],
      ["SET a 1\n", /--pipe/],
    ])
      await assert.rejects(importRdb(db, Buffer.from(file)), cause);
  });

  test("--skip-unsupported skips and counts unknown commands", async (t) => {
    const file = write(folder(), "a.aof", resp("BF.ADD b x", "MULTI", "SET a 1", "bf.add b y", "EXEC"));
    const storage = folder();
    await fails(
      /"bf.add" at byte 0\. Use --skip-unsupported to skip such commands/,
      "import",
      file,
      "--storage",
      storage,
    );
    const output = await succeeds("import", file, "--storage", storage, "--skip-unsupported");
    assert.match(output, /holds 1 keys[^]*skipped 2 "BF.ADD" commands/);
    const db = openSync();
    t.after(() => db.close());
    for (const [log, message] of [
      [resp("SHUTDOWN"), /non-write command/],
      [resp("MULTI", "BF.ADD b x", "SET a x", "INCR a", "EXEC"), /not an integer/],
    ])
      await assert.rejects(importRdb(db, log, { skipUnsupported: true }), message);
  });

  test("the result is Redis' data without the skipped keys, wherever they were moved", async (t) => {
    const { link, dir, stop } = await redis(folder(), "--appendonly", "yes");
    const run = async (...lines) => {
      for (const line of lines) await link.call(...line.split(" "));
    };
    await run("SELECT 2", "SET d old", "SELECT 1", "MSET a old b old c old e old f old g old", "ARSET array 0 x");
    await run("EXPIRE array 1000", "COPY array a REPLACE", "COPY array d DB 2 REPLACE", "COPY e f REPLACE");
    await link.call("RESTORE", "c", 0, await link.call("DUMP", "array"), "REPLACE");
    await run("MULTI", "RENAME array b", "RENAME e g", "EXEC", "RENAMENX b h");
    await stop();
    const log = dataFiles(dir).map(({ path }) => readFileSync(path));
    for (const parts of [log, log.map(bytewise)]) {
      const db = openSync();
      t.after(() => db.close());
      const { skippedCommands } = await importParts(db, parts, { skipUnsupported: true });
      assert.deepEqual(skippedCommands, { ARSET: 1, RESTORE: 1, RENAME: 1, RENAMENX: 1 });
      assert.equal(db.instance.stats().keys, 2);
      db.call("SELECT", 1);
      assert.deepEqual(db.call("MGET", "f", "g"), ["old", "old"]);
    }
  });
});
