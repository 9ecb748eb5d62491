// Stores take the format of parts only when they need it, and give their parts up without `maxstorage`.
import assert from "node:assert/strict";
import { cpSync, mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { brotliDecompressSync } from "node:zlib";
import { open } from "../../../dist/platform/node.js";
import { files } from "../../../dist/storage/files.js";
import { COMMANDS as QUEUE_COMMANDS } from "../../released/4eaf528f/data.mjs";
import { COMMANDS as FORMAT_9_COMMANDS } from "../../released/parts-1/data.mjs";
import { COMMANDS as SORTED_COMMANDS } from "../../released/whole-sorted-1/data.mjs";
import { DEBUG, MB, Place, range } from "./place.mjs";
import {
  addJobs,
  checkJobs,
  checkNoLeak,
  checkSpace,
  MEDIUM,
  modelOf,
  placeWith,
  QUEUES,
  sweep,
  TYPES,
} from "./queues.mjs";

const PARTS_FORMAT = 10;
const LAST_WHOLE_FORMAT = 8;
const WITHOUT_MAXSTORAGE = { memoryLimit: 64 * MB, config: { maxstorage: 0 } };

/** The highest format version among the frames that begin the store's manifest and logs. */
const formatOf = ({ objects }) =>
  Math.max(...[...objects].filter(([name]) => /^(manifest|log)/.test(name)).map(([, bytes]) => bytes[13]));

const FORMAT_8 = [
  ["lists and streams", "4eaf528f", QUEUE_COMMANDS],
  ["sorted sets", "whole-sorted-1", SORTED_COMMANDS],
];

function storeOfFormat8(directory) {
  const file = readFileSync(new URL(`../../released/${directory}/store.json.br`, import.meta.url));
  const { objects, rows } = JSON.parse(brotliDecompressSync(file));
  const bytesOf = (text) => new Uint8Array(Buffer.from(text, "latin1"));
  return Object.assign(new Place(), {
    objects: new Map(objects.map(([name, text]) => [name, bytesOf(text)])),
    rows: new Map(rows.map(([id, parts]) => [id, parts.map(bytesOf)])),
  });
}

for (const loadOnDemand of [true, false]) {
  for (const [types, directory, commands] of FORMAT_8) {
    test(`${types} of format 8 open whole, and convert when they are written (loadOnDemand: ${loadOnDemand})`, (t) => {
      const place = storeOfFormat8(directory);
      const model = modelOf(t, place);
      for (const command of Object.values(commands).flat()) model.call(...command);
      const db = place.wake({ loadOnDemand });
      assert.equal(db.call("DEBUG", "DIGEST"), model.call("DEBUG", "DIGEST"));
      assert.equal(formatOf(place), LAST_WHOLE_FORMAT);
      for (const key of model.keys("*:*")) {
        const before = place.info("stored_parts_writes");
        for (const side of [db, model]) addJobs(side, model.type(key), key, 1, 1000);
        place.pass();
        assert.ok(place.info("stored_parts_writes") > before, key);
      }
      assert.equal(formatOf(place), PARTS_FORMAT);
      assert.equal(place.wake({ loadOnDemand }).call("DEBUG", "DIGEST"), model.call("DEBUG", "DIGEST"));
      checkNoLeak(place);
    });
  }

  test(`a store of format 9 takes the current format, and keeps its parts (loadOnDemand: ${loadOnDemand})`, async (t) => {
    const directory = mkdtempSync(join(tmpdir(), "cachelet-parts-"));
    t.after(() => rmSync(directory, { recursive: true }));
    const filter = (path) => !path.includes(".lock-");
    cpSync(new URL("../../released/parts-1/stores/plain", import.meta.url), directory, { recursive: true, filter });
    const model = modelOf(t, { now: Date.now() });
    for (const command of Object.values(FORMAT_9_COMMANDS).flat()) model.call(...command);
    for (const first of [0, 400, 800]) {
      const db = await open({ storage: files(directory), loadOnDemand, config: { ...DEBUG, maxstorage: "1gb" } });
      assert.equal(db.call("DEBUG", "DIGEST"), model.call("DEBUG", "DIGEST"));
      for (const side of [db, model]) addJobs(side, "zset", "jobs", 400, first);
      await db.close();
      const objects = readdirSync(directory).map((name) => [name, readFileSync(join(directory, name))]);
      assert.equal(formatOf({ objects }), PARTS_FORMAT);
    }
  });

  for (const type of TYPES) {
    test(`a ${type} leaves its parts when maxstorage is turned off (loadOnDemand: ${loadOnDemand})`, () => {
      const place = placeWith(type, MEDIUM);
      place.wake().call("COPY", "jobs", "cold");
      place.db.call("DEBUG", "UNLOAD-VALUES");
      place.db.call("DEBUG", "UNLOAD-KEYS");
      QUEUES[type].consume(place.db, "jobs");
      for (const _ of range(2)) {
        const db = place.wake({ ...WITHOUT_MAXSTORAGE, loadOnDemand });
        checkJobs(db, type, "jobs", range(MEDIUM).slice(100));
        checkJobs(db, type, "cold", range(MEDIUM));
        place.pass(30_000);
        checkSpace(place, 0);
      }
    });
  }
}

for (const type of TYPES) {
  test(`open() without maxstorage fails and changes nothing if a ${type} does not fit`, () => {
    const place = placeWith(type, MEDIUM);
    assert.throws(() => place.wake({ ...WITHOUT_MAXSTORAGE, memoryLimit: 5 * MB }), /do not fit in memory/);
    checkJobs(place.wake(), type, "jobs", range(MEDIUM));
  });

  test(`a store without maxstorage keeps its format with a long ${type}`, () => {
    const formats = [1, 1000].map((count) => {
      const place = new Place(WITHOUT_MAXSTORAGE);
      addJobs(place.wake(), type, "jobs", count);
      QUEUES[type].consume(place.db, "jobs");
      place.db.call("SAVE");
      place.pass();
      assert.equal(place.size, 0);
      return formatOf(place);
    });
    assert.equal(formats[1], formats[0]);
  });

  test(`a ${type} of 7 KB is stored whole`, () => {
    const place = new Place();
    addJobs(place.wake(), type, "jobs", 7);
    place.db.call("DEBUG", "UNLOAD-VALUES");
    sweep(place);
    assert.equal(place.info("stored_parts_writes"), 0);
    assert.ok(formatOf(place) <= LAST_WHOLE_FORMAT);
  });
}
