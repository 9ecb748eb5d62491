// What is done with every store of a release: it is opened three times. Each time it holds what it should, by contents.json and what
// was written since; then something is written, at first to the log alone, then with a new snapshot before it.
import { connect, contentsOf, leftAt } from "./read.mjs";
import { sleep } from "../support/wait.mjs";

/** A fixture's snapshot is old, so the database may already have started a background save. Waits for it. */
export async function save(call) {
  for (let tries = 0; ; tries++) {
    try {
      return await call("SAVE");
    } catch (error) {
      if (!error.message.includes("Background save already in progress") || tries === 3000) throw error;
      await sleep(20);
    }
  }
}

const changes = [
  {
    async write(call) {
      await call("SET", "written", "\xff\x00");
      await call("RPUSH", "list:listpack", "more");
      await call("HSET", "hash:listpack", "more", 2);
      await call("SADD", "set:intset", 500);
      await call("ZADD", "sorted:listpack", 2, "more");
      await call("DEL", "string:int", "hash:many");
      await call("PERSIST", "string:far");
      await call("SELECT", 3);
      await call("XADD", "changed:stream", "3-0", "c", 3);
    },
    apply({ 0: first, 3: third }) {
      first["written"] = { type: "string", encoding: "embstr", value: "\xff\x00" };
      first["list:listpack"].value.push("more");
      first["hash:listpack"].value.push(["more", "2"]);
      first["set:intset"].value.push("500");
      first["sorted:listpack"].value.splice(3, 0, ["more", "2"]);
      delete first["string:int"];
      delete first["hash:many"];
      delete first["string:far"].expires;
      const stream = third["changed:stream"].value;
      stream.entries.push(["3-0", ["c", "3"]]);
      Object.assign(stream, { length: 3, "last-generated-id": "3-0", "entries-added": 3 });
    },
  },
  {
    async write(call) {
      await save(call);
      await call("SELECT", 9);
      await call("SET", "written", "behind the snapshot");
    },
    apply(contents) {
      contents[9] = { written: { type: "string", encoding: "embstr", value: "behind the snapshot" } };
    },
  },
];

/** How many times a store is opened. */
export const STEPS = changes.length + 1;

const sorted = (key) => (key?.type === "hash" || key?.type === "set" ? { ...key, value: [...key.value].map((one) => JSON.stringify(one)).sort() } : key);
const text = (key) => (key === undefined ? "nothing" : JSON.stringify(sorted(key)));

/** How contents differ, a line for each key. */
export function differences(actual, expected) {
  const told = [];
  for (const number of new Set([...Object.keys(actual), ...Object.keys(expected)])) {
    const [is, should] = [actual[number] ?? {}, expected[number] ?? {}];
    for (const name of new Set([...Object.keys(is), ...Object.keys(should)])) {
      const [a, b] = [text(is[name]), text(should[name])];
      if (a !== b) told.push(`database ${number}, ${JSON.stringify(name)}: ${a.slice(0, 300)}, where the release wrote ${b.slice(0, 300)}`);
    }
  }
  return told;
}

/** What is done with an open database for the time `step`, from 0 on; what is wrong with it, as lines. */
export async function step(db, contents, number, { logs = true } = {}) {
  const expected = leftAt(structuredClone(contents), Date.now());
  for (const { apply } of changes.slice(0, number)) apply(expected);
  const told = differences(await contentsOf(db), expected);
  if (db.recovered && !db.recovered.found) told.push("nothing was found");
  for (const lost of db.recovered?.lost ?? []) told.push(`lost: ${lost}`);
  const { call, close } = connect(db);
  await changes[number]?.write(call);
  if (!logs) await save(call);
  close();
  return told.map((line) => `opened ${number + 1} times: ${line}`);
}

/** Bytes of a record of a JSON file; what is none is a value. */
export function unpacked({ length, base64, value }) {
  if (base64 === undefined) return value;
  const bytes = new Uint8Array(length);
  const text = atob(base64);
  for (let at = 0; at < text.length; at++) bytes[at] = text.charCodeAt(at);
  return bytes;
}
