// The cases of `npm run bench -- commands` cover the command table, and are valid.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { CASES, constantsFor, FIXTURES, population, templatesOf, workload } from "../bench/commands/workload.mjs";
import { DATA_COMMANDS, declarationOf } from "../simulator/commands.mjs";

test("every data command has a benchmark case", () => {
  const covered = new Set(CASES.flatMap(templatesOf).map(declarationOf));
  const missing = DATA_COMMANDS.filter((command) => !covered.has(command)).map(({ name }) => name);
  assert.deepEqual(missing, [], "add these commands to tests/bench/commands/cases.txt");
});

test("every benchmark case finds its data, and gets no error", async () => {
  const [db, size] = [openSync(), 10];
  const fixtures = Object.entries(FIXTURES).flatMap(([name, create]) => create(name, size));
  for (const command of [...population(size), ...fixtures]) db.call(...command);
  const constants = constantsFor(size, db.binary().dump("hash"));
  for (const line of CASES) {
    for (const command of Object.values(workload(line, { size, calls: 20, constants })).flat()) {
      assert.doesNotThrow(() => assert.notEqual(db.call(...command), null), line);
    }
  }
  await db.close();
});
