// Large stores in format 1 open whole at the Worker defaults, including those that their own release could not reopen.
// One case: `CACHELET_ALL_CASES=1 node --test-name-pattern="one hash tag" tests/released/format-1-stores.test.mjs`.
import assert from "node:assert/strict";
import { files } from "../../dist/storage/files.js";
import * as datasets from "../memory/support/datasets.mjs";
import { hashValue, listValue, logStore, segmentStore, split, stringValue } from "../memory/support/format-1.mjs";
import { startObjects } from "../memory/support/objects.mjs";
import { reopen, save } from "../memory/support/operations.mjs";
import { sampledTest } from "../memory/support/selection.mjs";
import { Simulation } from "../memory/support/simulation.mjs";
import { assertState, stateOf } from "../memory/support/state.mjs";
import { minimalStorage, temporaryDirectory } from "../memory/support/stores.mjs";
import { MB, range, scaled, workerLimits } from "../memory/support/values.mjs";

const test = sampledTest(/one frame .* files|one list .* without read|CacheletObject/);

const COUNT = scaled(40_000);

const groupPerCommand = (commands) => commands.map((command) => [command]);

/** `commands` produce the same data as the store that `objects` writes. */
const CASES = {
  "a 50 MB log over 10 keys": {
    commands: () => datasets.overwrites(scaled(1000)),
    objects: (commands) => logStore(split(groupPerCommand(commands), 1)),
  },
  "a 40 MB log in many frames": {
    commands: () => datasets.keys(COUNT),
    objects: (commands) => logStore(split(groupPerCommand(commands), 10)),
  },
  "a 40 MB log in one frame": {
    commands: () => datasets.keys(COUNT),
    objects: (commands) => logStore([groupPerCommand(commands)]),
  },
  "a 40 MB log in one atomic group": {
    commands: () => datasets.list(COUNT),
    objects: (commands) => logStore([[commands]]),
  },
  "a 40 MB segment with one list": {
    commands: () => datasets.list(COUNT),
    objects: (_, limit) => segmentStore([["list", listValue(range(COUNT, datasets.value))]], limit),
  },
  "a 40 MB segment with one hash": {
    commands: () => datasets.hash(COUNT),
    objects(commands, limit) {
      const entries = commands.flatMap((command) => split(command.slice(2), 2));
      return segmentStore([["hash", hashValue(entries)]], limit);
    },
  },
  "a 40 MB segment of keys under one hash tag": {
    commands: () => datasets.taggedKeys(COUNT),
    objects(commands, limit) {
      const entries = commands.map(([, key, value]) => [key, stringValue(value)]);
      return segmentStore(entries, limit);
    },
  },
};

/** Each function takes `objectsFor(objectLimit)` and returns a storage that contains those objects. */
const STORES = {
  "files()": (t, objectsFor) => {
    const storage = files(temporaryDirectory(t));
    const store = storage.open();
    for (const [name, bytes] of objectsFor(store.limits.object)) store.write([{ kind: "put", name, bytes }], true);
    store.close();
    return storage;
  },
  "a store without read()": (_, objectsFor) => {
    const limits = { object: 8 * MB, operations: 1000, bytes: 32 * MB };
    // Copies, because `slice` on a Buffer returns a view.
    const objects = [...objectsFor(limits.object)].map(([name, bytes]) => [name, new Uint8Array(bytes)]);
    return minimalStorage({ limits }, new Map(objects));
  },
};

async function stateAfter(simulation, commands) {
  const reference = await simulation.open({});
  datasets.load(reference, commands);
  const state = stateOf(reference);
  await reference.close();
  return state;
}

for (const [name, { commands, objects }] of Object.entries(CASES)) {
  let expected;
  for (const [storeName, storageWith] of Object.entries(STORES)) {
    test(`${name} opens, saves and reopens on ${storeName}`, async (t) => {
      const simulation = new Simulation(t);
      expected ??= await stateAfter(simulation, commands());
      const options = { ...workerLimits(), storage: storageWith(t, (limit) => objects([...commands()], limit)) };
      const db = await simulation.open(options);
      assert.deepEqual([db.recovered.lost, db.recovered.cut], [[], undefined]);
      assertState(db, expected);
      db.set("written later", "yes");
      await save(simulation, db);
      await simulation.close(await reopen(simulation, db, options));
    });
  }
}

test("a CacheletObject with a 50 MB log over 10 keys starts", async (t) => {
  const { commands, objects } = CASES["a 50 MB log over 10 keys"];
  const { digest } = await stateAfter(new Simulation(t), commands());
  const worker = await startObjects(t);
  for (const [name, bytes] of objects([...commands()])) await worker.storeObject(name, bytes);
  await worker.restart();
  assert.deepEqual([await worker.call("DBSIZE"), await worker.call("DEBUG", "DIGEST")], [10, digest]);
});
