// The saved code of function libraries follows each load, replacement and deletion.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";

test("FUNCTION DUMP has the current code of every library after many changes", (t) => {
  const [db, copy, model] = [openSync(), openSync(), new Map()];
  t.after(() => Promise.all([db.close(), copy.close()]));
  for (let step = 1; step <= 600; step++) {
    const number = (step * step) % 101;
    const name = `Name${number}`.padEnd(number % 10 ? 0 : 300, "x");
    if (step % 3 === 0 && model.delete(name)) {
      db.call("FUNCTION", "DELETE", name);
      assert.throws(() => db.call("FCALL", name, 0), /not found/);
    } else {
      const code = `#!lua name=${name}\nredis.register_function('${name}', function() return ${step} end)`;
      db.call("FUNCTION", "LOAD", "REPLACE", code);
      model.set(name, step);
    }
    if (step % 50 > 0) continue;
    copy.call("FUNCTION", "RESTORE", db.binary().call("FUNCTION", "DUMP"), "FLUSH");
    const metrics = (each) => each.call("INFO", "memory").match(/^(used_memory_functions|number_of_\w+):\d+/gm);
    assert.deepEqual(metrics(db), metrics(copy));
    for (const [each, value] of model) {
      assert.deepEqual([db.call("FCALL", each, 0), copy.call("FCALL", each, 0)], [value, value]);
    }
  }
});
