// Tests cachelet/slim in Node, from the installed package. It must omit exactly the commands that its types omit,
// refuse stores that need an omitted feature, and pass the shared tests that use only supported commands.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { root } from "../../../scripts/shell.mjs";
import { decode } from "../../../scripts/shrink/module.mjs";
import { prepared } from "../../js/package.mjs";

// The recipes suite is excluded, because its locks use Lua scripts.
const folder = prepared(
  "slim",
  ["cache", "client", "copies", "files", "hot-code", "live", "portable", "rest", "scenario", "strings", "typed"],
  "cachelet/slim",
);
const load = (name) => import(pathToFileURL(join(dirname(folder), "node_modules/cachelet/dist", name)));
const [whole, slim, { memory }] = await Promise.all([
  load("platform/node.js"),
  load("slim/node.js"),
  load("storage/memory.js"),
]);
const types = readFileSync(join(dirname(folder), "node_modules/cachelet/dist/generated/slim.d.ts"), "utf8");
const left = new Set([...types.matchAll(/"(\w+)"/g)].map(([, name]) => name));

test("the types omit exactly the commands that the engine omits", () => {
  const [all, own] = [whole, slim].map(({ openSync }) => {
    const db = openSync();
    const names = db.commandList();
    db.close();
    // Container commands, such as CONFIG, have no method.
    return names.filter((name) => !names.some((other) => other.startsWith(`${name}|`)));
  });
  const methodOf = (name) => name.replace(/[|_.-]([a-z])/g, (_, letter) => letter.toUpperCase());
  const lacking = all.filter((name) => !own.includes(name)).map(methodOf);
  assert.ok(lacking.length > 40);
  assert.deepEqual(
    lacking.filter((name) => !left.has(name)),
    [],
  );
  assert.deepEqual(
    own.map(methodOf).filter((name) => left.has(name)),
    [],
  );
});

test("the module contains no code of omitted subsystems, nor large parts of the standard library", () => {
  // Only the linker's output has function names. They are mangled: each part of a path follows its length.
  const linked = readFileSync(join(root, "target/slim/wasm32-unknown-unknown/release/cachelet.wasm"));
  const names = decode(linked).functions.map(({ name }) => name);
  assert.ok(names.some((name) => name.includes("8cachelet10structures")));
  const omitted = /8cachelet(?:3lua|3rdb6stream|10structures6stream(?:3log|4node)|8commands7streams|10structures4json)/;
  const libraries = /10serde_json|flt2dec|dec2flt|5btree/;
  // The first crate in a name defines the function. The compiler merges equal instances of a generic function such as
  // `Vec::push`, and keeps the type arguments of any one of them.
  const isOurs = (name) => /Cs[^_]+_(8cachelet)?/.exec(name)?.[1] !== undefined;
  assert.ok(names.filter(isOurs).length > 1000);
  assert.deepEqual(
    names.filter((name) => libraries.test(name) || (isOurs(name) && omitted.test(name))),
    [],
  );
});

test("an omitted command fails as an unknown command", () => {
  const db = slim.openSync();
  assert.throws(() => db.call("XADD", "s", "*", "a", 1), {
    name: "ReplyError",
    message: /^ERR unknown command 'XADD'/,
  });
  assert.throws(() => db.eval("return 1", []), { name: "ReplyError", message: /^ERR unknown command/ });
  db.close();
});

test("INCREX is available, and notifications of hash fields are refused with a reason", () => {
  const db = slim.openSync();
  assert.deepEqual(db.call("INCREX", "requests", "UBOUND", 1, "EX", 60), [1, 1]);
  assert.equal(db.call("CONFIG", "SET", "notify-keyspace-events", "KEoc"), "OK");
  assert.throws(() => db.call("CONFIG", "SET", "notify-keyspace-events", "hS"), /need the full engine/);
  db.close();
});

for (const [family, write] of Object.entries({
  streams: (db) => db.xadd("s", "*", { a: 1 }),
  JSON: (db) => db.call("JSON.SET", "j", "$", "{}"),
  "JSON documents": (db) => [db.call("JSON.SET", "j", "$", "{}"), db.call("SAVE")],
  bitmaps: (db) => db.setbit("b", 7, 1),
  HyperLogLogs: (db) => db.pfadd("h", "a"),
  functions: (db) => db.call("FUNCTION", "LOAD", "#!lua name=f\nredis.register_function('f', function() return 1 end)"),
})) {
  test(`a store with ${family} is refused with an error that names the feature, and is left unchanged`, async () => {
    const objects = new Map();
    const db = await whole.open({ storage: memory(objects) });
    db.set("text", "stays");
    write(db);
    await db.durable();
    await db.close();
    const before = new Map(objects);
    for (const recover of ["refuse", "salvage"]) {
      await assert.rejects(slim.open({ storage: memory(objects), recover }), {
        name: "StorageError",
        message: new RegExp(`cannot be read: .*\\b${family}\\b`),
      });
    }
    assert.deepEqual(objects, before);
    const again = await whole.open({ storage: memory(objects) });
    assert.equal(again.get("text"), "stays");
    await again.close();
  });
}

test("the shared suites pass, except for tests that use omitted commands", async () => {
  const { main } = await import(pathToFileURL(join(folder, "entry.mjs")));
  const counts = await main("node");
  // /metrics calls SLOWLOG.
  const lacks = (failure) =>
    failure.startsWith("rest: figures for Prometheus") ||
    [...failure.matchAll(/(?:unknown (?:sub)?command '|non-write command ")([\w|]+)/gi)].some(([, name]) =>
      [...left].some((method) => method.toLowerCase().startsWith(name.toLowerCase())),
    );
  const failures = counts.failures.filter((failure) => !lacks(failure));
  console.log(`# ${counts.passed} passed, ${counts.failures.length - failures.length} use what is left out`);
  assert.deepEqual(failures, []);
  assert.ok(counts.passed > 2 * counts.failures.length, "most of it is there");
});
