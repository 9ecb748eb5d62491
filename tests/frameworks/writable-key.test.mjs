// writableKey(), with reads and writes that finish late or fail. tests/browser/faults.test.mjs has the React hook.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { writableKey } from "cachelet/live";
import { sleep, until } from "../support/wait.mjs";

async function observe(t, options, clientOf = (db) => db.asyncClient()) {
  const db = await open();
  db.set("note", "stored");
  const [shown, errors] = [[], []];
  const note = writableKey(clientOf(db), "note", { onError: (error) => errors.push(error), ...options });
  const stop = note.subscribe((value) => shown.push(value));
  t.after(() => (stop(), db.close()));
  await until(() => note.get() === "stored");
  shown.length = 0;
  return { db, note, shown, errors, stop };
}

for (const [kind, clientOf] of Object.entries({ sync: (db) => db, async: (db) => db.asyncClient() })) {
  test(`values appear at once, null deletes, and errors are reported (${kind})`, async (t) => {
    const { db, note, shown, errors } = await observe(t, {}, clientOf);
    const writes = [note.set("a"), note.set("ab")];
    assert.deepEqual(shown, ["a", "ab"]);
    assert.deepEqual(await Promise.all(writes), [true, true]);
    db.call("CONFIG", "SET", "maxmemory", "1");
    assert.deepEqual([await note.set("abc"), note.get()], [false, "ab"]);
    db.call("CONFIG", "SET", "maxmemory", "0");
    await note.set(null);
    db.rpush("note", "item");
    await until(() => errors.length === 2);
    assert.deepEqual(
      errors.map(({ code }) => code),
      ["OOM", "WRONGTYPE"],
    );
  });
}

test("neither an earlier read nor another client replaces a value that is being written", async (t) => {
  let reading;
  let finishRead;
  let failWrite;
  const { db, note, shown } = await observe(t, {
    read: (client, key) => client.get(key).finally(() => reading),
    write: () => new Promise((_, reject) => (failWrite = reject)),
  });
  reading = new Promise((resolve) => (finishRead = resolve));
  db.set("note", "earlier");
  await sleep(0);
  const writing = note.set("typed");
  db.set("note", "later");
  finishRead();
  await sleep(0);
  assert.deepEqual(shown, ["typed"]);
  failWrite(new Error("refused"));
  assert.equal(await writing, false);
  await until(() => note.get() === "later");
});

test("a store without subscribers writes, and holds no value", async (t) => {
  const { db, note, stop } = await observe(t);
  const writing = note.set("first");
  stop();
  await Promise.all([writing, note.set("second")]);
  assert.deepEqual([note.get(), db.get("note")], [undefined, "second"]);
  assert.throws(() => writableKey(db, "note", { read: () => 1 }), /also needs write/);
});

const FAULTS = {
  throws: [() => assert.fail("refused"), /refused/],
  rejects: [() => Promise.reject(new Error("refused")), /refused/],
  "never settles": [() => new Promise(() => {}), /^TimeoutError: the (read|write) function did not finish within 75 s/],
};

for (const [name, [fault, message]] of Object.entries(FAULTS)) {
  test(`a read or write function that ${name} is reported, and the store follows the key again`, async (t) => {
    const read = t.mock.fn((client, key) => client.get(key));
    const { db, note, errors } = await observe(t, { read, write: fault });
    const schedule = setTimeout;
    t.mock.method(globalThis, "setTimeout", (work, ms) => schedule(work, ms >= 5_000 ? 0 : ms));
    read.mock.mockImplementationOnce(fault);
    db.set("note", "unread");
    await until(() => errors.length === 1);
    assert.deepEqual([await note.set("typed"), errors.length], [false, 2]);
    for (const error of errors) assert.match(String(error), message);
    db.set("note", "later");
    await until(() => note.get() === "later");
  });
}
