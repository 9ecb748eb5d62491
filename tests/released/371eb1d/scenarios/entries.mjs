// The entries of 05911d7's scenario in this release's layout, and values of the built-in serializer.
// That scenario replaces Date.now. Run this file in a process of its own.
import { inspect, isDeepStrictEqual } from "node:util";
import { open } from "cachelet";
import { createCache } from "cachelet/cache";
import { files } from "cachelet/storage/files";
import { typed } from "cachelet/typed";
import * as earlier from "../../05911d7/scenarios/entries.mjs";

const cyclic = { name: "cyclic" };
cyclic.self = cyclic;

const VALUES = {
  string: "plain",
  digits: "42",
  number: 42,
  null: null,
  object: { a: [true] },
  infinity: -Infinity,
  bigint: 2n ** 70n,
  date: new Date(0),
  map: new Map([["a", new Set([1n])]]),
  regexp: /a+/gi,
  url: new URL("https://example.com/a?b"),
  bytes: Uint8Array.of(0, 255),
  buffer: Buffer.of(0, 255),
  floats: Float64Array.of(1.5),
  arrayBuffer: Uint8Array.of(1, 2).buffer,
  cyclic,
};

const start = (directory) => open({ storage: files(directory), config: { save: "" } });

export async function create(directory) {
  const recorded = await earlier.create(directory);
  const db = await start(directory);
  const cache = createCache(db, { prefix: "values:" });
  for (const [name, value] of Object.entries(VALUES)) {
    await cache.set(name, value);
    typed(db).set(`typed:${name}`, value);
  }
  typed(db).hset("typed", VALUES);
  await db.close();
  return recorded;
}

export async function verify(directory, recorded) {
  // 05911d7 stored a Date as a string. This release preserves it, which is checked below.
  const problems = (await earlier.verify(directory, recorded)).filter((line) => !line.startsWith("cache: date:"));
  const same = (what, actual, expected) => {
    if (!isDeepStrictEqual(actual, expected))
      problems.push(`${what}: ${inspect(actual)}, expected ${inspect(expected)}`);
  };
  const db = await start(directory);
  const cache = createCache(db, { prefix: "values:" });
  for (const [name, value] of Object.entries(VALUES)) {
    same(`cache: ${name}`, await cache.get(name), value);
    same(`typed: ${name}`, typed(db).get(`typed:${name}`), value);
    same(`typed field: ${name}`, typed(db).hget("typed", name), value);
  }
  await db.close();
  return problems;
}
