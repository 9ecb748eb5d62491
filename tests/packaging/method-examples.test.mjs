// Every command method has an `@example` that compiles under `strict` and sends the command it was derived from.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { splitLine } from "../../dist/resp/split.js";
import { commandsOf } from "../../dist/client/arguments.js";
import { COMMANDS, WAITING } from "../../dist/generated/commands.js";
import { openSync } from "../../dist/platform/node.js";
import { examples } from "../../scripts/reference.mjs";
import { installed } from "../js/package.mjs";
import { typeErrors } from "./type-errors.mjs";

const folder = installed();
const types = readFileSync(join(folder, "node_modules/cachelet/dist/generated/commands.d.ts"), "utf8");
const documented = [...types.matchAll(/@example (.*)\n\s*\*\/\n\s*(\w+):/g)].map(([, code, method]) => ({
  code,
  method,
}));
const commands = [...commandsOf(COMMANDS), ...commandsOf(WAITING)];
const takesPayload = (code) => /restore\(.*dump\(/i.test(code);
const run = (code, db) =>
  new Function("db", `return ${code.replace("await db.asyncClient()", "db").replace(")!", ")")}`)(db);

test("every method has an example", () => {
  assert.deepEqual(
    documented.map(({ method }) => method),
    commands.map(({ method }) => method),
  );
});

test("the examples compile", () => {
  const lines = ['import { open } from "cachelet";', "const db = await open();", ...documented.map(({ code }) => code)];
  assert.equal(typeErrors(lines.join("\n")), "");
});

test("each example sends the arguments of its reference example", () => {
  const reference = examples().set("command", ["COMMAND"]);
  // The client sends options in upper case and in the order of the grammar.
  const normalize = (words) => words.map((word) => String(word).toUpperCase()).sort();
  for (const [index, { code, method }] of documented.entries()) {
    if (takesPayload(code)) continue;
    const command = commands[index];
    const expected = splitLine(reference.get(command.words.join("|").toLowerCase()).at(-1));
    const sent = run(code, { [method]: (...args) => command.encode(args) });
    assert.deepEqual(normalize(sent), normalize(expected.map((word) => Buffer.from(word))), code);
  }
});

test("the examples that restore a payload succeed", (t) => {
  const db = openSync();
  t.after(() => db.close());
  db.set("a", 1);
  const replies = documented.filter(({ code }) => takesPayload(code)).map(({ code }) => run(code, db));
  assert.deepEqual(replies, ["OK", "OK"]);
});
