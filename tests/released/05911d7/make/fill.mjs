// Fills a database so that it is stored in format 2 or 3. Runs in every runtime.
import * as format1 from "../../653a8b7/fill.mjs";

const library = (name, reply) =>
  `#!lua name=${name}\nredis.register_function('${name}', function() return '${reply}' end)`;

/** Function libraries make the manifest version 2. The log then replaces, deletes and adds one. */
async function fillWithFunctions(db, { logs = true } = {}) {
  for (const name of ["in_snapshot", "replaced", "deleted"]) db.functionLoad(library(name, "snapshot"));
  await format1.fill(db, { logs });
  db.functionLoad(library("replaced", "new"), { replace: true });
  db.functionDelete("deleted");
  db.functionLoad(library("added", "added"));
  db.eval("redis.call('SET', KEYS[1], 'a') redis.call('APPEND', KEYS[1], 'b')", "script");
  // The result of SPOP differs in Workers KV, where snapshot names consume random numbers.
  db.multi().call("SELECT", 2).del("set:popped:some").call("SELECT", 0).exec();
  if (!logs) await db.portable().save();
}

/** A master without a log stores its replication position in the manifest, which makes it version 3. */
async function fillWithPosition(db) {
  await fillWithFunctions(db, { logs: false });
  // 653a8b7/make.mjs sets this key only after the last snapshot.
  if ("Deno" in globalThis) db.set("long", "l".repeat(70_000));
  const replica = db.instance.connect({ write: () => true, close() {} }, {});
  replica.receive(new TextEncoder().encode("PSYNC ? -1\r\n"));
  db.set("script", "ab");
  await db.portable().save();
  replica.close();
}

export const formats = {
  2: { ...format1, fill: fillWithFunctions },
  3: { ...format1, fill: fillWithPosition, options: { ...format1.options, config: { appendonly: "no", save: "" } } },
};
