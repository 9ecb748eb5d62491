// Two engines with the same seed and clock: a plain one, and one whose data is moved to the store. It compares them.
import assert from "node:assert/strict";
import { openSync } from "../../../dist/platform/node.js";
import { same } from "../../js/oracle/compare.mjs";
import { declarationOf } from "../../simulator/commands.mjs";
import { assertContents, contentsOf, targetOf } from "../../simulator/contents.mjs";
import { DATABASES } from "../../simulator/data.mjs";
import { excerpt } from "../../simulator/failure.mjs";
import { LIBRARY } from "../../simulator/request.mjs";
import { ask, askAll, EngineConnection } from "../../simulator/wire.mjs";
import { DEBUG, Place } from "./place.mjs";

/** These report memory, or one instance's use of a key. Only an error is compared. */
const PER_INSTANCE = /^(?:memory\|usage|json\.debug\|memory|object\|(?:idletime|freq)|dumppart|dumpupto)$/;

/** Their results depend on the random generator, which eviction data and hash tables also advance, or on a table's order. */
const UNORDERED =
  /^(?:s(?:members|inter|union|diff|pop|randmember)|h(?:keys|vals|getall)|[hz]rand\w+|[shz]?scan|keys|randomkey|sort(?:_ro)?|dump)$/;

/** The subcommands of DEBUG for each way of moving data out. With both, a page refers to stored values. */
export const UNLOADS = {
  "stored values": ["UNLOAD-VALUES"],
  "paged keys": ["UNLOAD-KEYS"],
  "paged keys with stored values": ["UNLOAD-VALUES", "UNLOAD-KEYS"],
};

const HISTORY_LINES = 12;

const isExpiration = (event) => /:h?expired /.test(event);

/** A hash is deleted when its last field expires. */
const asExpiration = (event) => event.replace(":del ", ":expired ");

function isSame(actual, expected, argv) {
  if (actual.text === expected.text) return true;
  const name = declarationOf(argv)?.name ?? "";
  if (actual.type === "-" || expected.type === "-") return false;
  // Only DEBUG UNLOAD-VALUES stores a string that is short enough to be embedded.
  if (actual.body === "embstr" && expected.body === "raw") return true;
  // A write that changes nothing, such as LINSERT without its pivot, can convert a value. That alone is not stored.
  if (/^(?:intset|listpack)$/.test(actual.body) && /^(?:hashtable|quicklist|skiplist)$/.test(expected.body))
    return name === "object|encoding";
  return PER_INSTANCE.test(name) || (UNORDERED.test(name) && same(actual, expected, name, argv));
}

/** The connections to one engine. */
async function connect(db, resp) {
  const [client, control, listener] = [0, 1, 2].map(() => new EngineConnection(db));
  await ask(listener, "PSUBSCRIBE", "__keyevent@*");
  await ask(client, "HELLO", resp);
  await ask(control, "DEBUG", "SET-ACTIVE-EXPIRE", 0);
  return { db, client, control, listener };
}

/** The aspects of a key that a restart may change, with or without `maxstorage`. */
async function layoutOf(connection, { db, key }, type) {
  const read = type === "stream" ? ["XINFO", "STREAM", key, "FULL", "COUNT", 0] : ["OBJECT", "ENCODING", key];
  return String(await askAll(connection, [["SELECT", db], read]));
}

export class Pair {
  /** The database that the clients have selected. */
  selected = 0;
  #history = [];
  /** Keys expire when they are met, which depends on the order of a table. These are compared once all are gone. */
  #expirations = [[], []];

  static async open(seed, config = {}) {
    const pair = new Pair();
    const options = {
      databases: DATABASES,
      seed: [seed, 1],
      config: { ...DEBUG, "notify-keyspace-events": "KEAmnocSTIV", ...config },
    };
    const place = new Place({ ...options, memoryLimit: 64 << 20 });
    const prepared = (instance) => (instance.onSchedule = () => {});
    const resp = 2 + (seed % 2);
    Object.assign(pair, { place, resp });
    pair.plain = await connect(openSync({ ...options, prepared, now: () => place.now }), resp);
    pair.stored = await connect(place.wake(), resp);
    await pair.send([["FUNCTION", "LOAD", LIBRARY]]);
    return pair;
  }

  get sides() {
    return [this.stored, this.plain];
  }

  close() {
    this.plain.db.instance.close();
    this.place.sleep();
  }

  note(line) {
    this.#history.push(line);
  }

  /** The last steps, for the message of a failure. */
  get history() {
    return this.#history.slice(-Number(process.env.CACHELET_HISTORY ?? HISTORY_LINES)).join("\n");
  }

  /** `kind` is a key of {@link UNLOADS}. */
  unload(kind) {
    this.note(`unload to ${kind}`);
    for (const subcommand of UNLOADS[kind]) assert.equal(this.stored.db.call("DEBUG", subcommand), "OK");
  }

  /** Sends commands to both engines. If the last reply is an array of replies, `inner` has their commands. */
  async send(commands, inner, connection = "client") {
    for (const argv of commands) this.note(argv.map((arg) => excerpt(arg, 40)).join(" "));
    const [actual, expected] = [
      await this.stored[connection].send(commands),
      await this.plain[connection].send(commands),
    ];
    for (const [at, argv] of commands.entries()) {
      if (actual[at].text === expected[at].text) continue;
      const [a, b] = [actual[at].frame, expected[at].frame];
      const isNested = inner && at === commands.length - 1 && a.items && a.items.length === b.items?.length;
      const agrees = isNested ? a.items.every((item, n) => isSame(item, b.items[n], inner[n])) : isSame(a, b, argv);
      if (agrees) continue;
      const from = Math.max(0, [...a.text].findIndex((byte, n) => byte !== b.text[n]) - 100);
      assert.fail(
        `${argv[0]} returns, from byte ${from}, ${excerpt(a.text.slice(from))} instead of ${excerpt(b.text.slice(from))}`,
      );
    }
    this.compareEvents();
    return actual;
  }

  /** SPOP chooses at random, so the plain engine removes the members that the other one has returned. */
  async pop(argv) {
    this.note(argv.join(" "));
    const [[reply], [size]] = [
      await this.stored.client.send([argv]),
      await this.plain.client.send([["SCARD", argv[1] ?? ""]]),
    ];
    const members = reply.isError ? [] : [reply.value ?? []].flat();
    if (members.length === 0) assert.equal((await this.plain.client.send([argv]))[0].text, reply.text);
    else {
      assert.equal(members.length, Math.min(Number(size.value), Number(argv[2] ?? 1)));
      assert.equal(await ask(this.plain.client, "SREM", argv[1], ...members), String(members.length));
    }
    this.compareEvents((event) => (event.includes(":keymiss ") ? [] : event.replace(":spop ", ":srem ")));
  }

  compareEvents(normalize = (event) => event) {
    const [actual, expected] = this.sides.map(({ listener }, side) => {
      const events = listener.take().flatMap(({ value: [, , channel, key] }) => normalize(`${channel} ${key}`));
      this.#expirations[side].push(...events.filter(isExpiration));
      // The patterns of SORT miss keys in the order of a set.
      const misses = events.filter((event) => event.includes(":keymiss "));
      return [events.filter((event) => !isExpiration(event) && !misses.includes(event)), misses.length > 0];
    });
    assert.deepEqual(actual, expected);
  }

  /** Lets background work run for some time, and reclaims everything that has expired. */
  async settle(milliseconds = 0) {
    this.note(`settle ${milliseconds}`);
    this.place.pass(milliseconds);
    for (let db = 0; db < DATABASES; db++) {
      await ask(this.plain.control, "SELECT", db);
      const expired = /expires=[1-9]|subexpiry=[1-9]/.test(await ask(this.plain.control, "INFO", "keyspace"));
      const keys = expired ? await this.#volatileKeys() : [];
      const reads = keys.flatMap((key) => [
        ["EXISTS", key],
        ["HRANDFIELD", key],
      ]);
      for (const { control } of this.sides) await control.send([["SELECT", String(db)], ...reads]);
    }
    this.compareEvents((event) => (event.includes(":keymiss ") ? [] : asExpiration(event)));
    const [actual, expected] = this.#expirations.map((events) => [...new Set(events.splice(0))].sort());
    assert.deepEqual(actual, expected);
  }

  /** The keys of the plain engine's selected database that have just expired or have field TTLs. */
  async #volatileKeys() {
    const { control } = this.plain;
    const keys = [];
    for (let cursor = "0", page; ([cursor, page] = await ask(control, "SCAN", cursor, "COUNT", 1000));) {
      keys.push(...page);
      if (cursor === "0") break;
    }
    const encodings = await askAll(
      control,
      keys.map((key) => ["OBJECT", "ENCODING", key]),
    );
    const hashes = keys.filter((_, at) => /listpackex|hashtable/.test(encodings[at]));
    const events = this.plain.listener.take().map(({ value: [, , channel, key] }) => `${channel} ${key}`);
    this.#expirations[1].push(...events.map(asExpiration).filter(isExpiration));
    return [...hashes, ...this.#expirations[1].map((event) => event.slice(event.indexOf(" ") + 1))];
  }

  /** Compares the digests. Expired data must have been reclaimed. */
  async compare() {
    await this.send([["DEBUG", "DIGEST"]], undefined, "control");
  }

  /** Reopens the store as after a crash. A copy of it is compared, so that the database itself loads nothing yet. */
  async reopen(loadOnDemand) {
    await this.settle();
    this.note(`reopen ${loadOnDemand}`);
    const copy = this.place.copy();
    const control = new EngineConnection(copy.wake({ loadOnDemand: !loadOnDemand }));
    const expected = await contentsOf(this.plain.control);
    assertContents("restart", await contentsOf(control), expected);
    const changed = [];
    for (const [id, { type }] of expected) {
      const target = targetOf(id);
      if ((await layoutOf(control, target, type)) !== (await layoutOf(this.plain.control, target, type)))
        changed.push(target);
    }
    copy.sleep();
    this.plain.listener.take();

    this.stored = await connect(this.place.wake({ loadOnDemand }), this.resp);
    await ask(this.stored.client, "SELECT", this.selected);
    await ask(this.plain.client, "UNWATCH");
    for (const { db, key } of changed) {
      const [, payload, at] = await askAll(this.plain.control, [
        ["SELECT", db],
        ["DUMP", key],
        ["PEXPIRETIME", key],
      ]);
      const restore = ["RESTORE", key, String(Math.max(at, 0)), payload, "REPLACE", "ABSTTL"];
      await this.send([["SELECT", String(db)], restore], undefined, "control");
    }
  }

  /** Checks that a checkpoint leaves only the values and pages in use, and that none stays once the keys are gone. */
  async checkNoLeak() {
    const { place } = this;
    for (const isEmpty of [false, true]) {
      await this.settle(3_000);
      place.db.call("BGREWRITEAOF");
      await this.settle(3_000);
      assert.deepEqual(
        [place.size, place.info("stored_values_orphaned_bytes")],
        [place.info("stored_values_bytes") + place.info("stored_keys_page_bytes"), 0],
      );
      if (isEmpty)
        return assert.deepEqual(
          [place.rows.size, place.info("stored_keys"), place.info("stored_keys_bytes")],
          [0, 0, 0],
        );
      await this.compare();
      for (let db = 0; db < DATABASES; db++) {
        const [, keys] = await this.send(
          [
            ["SELECT", String(db)],
            ["KEYS", "*"],
          ],
          undefined,
          "control",
        );
        await this.send(
          keys.value.map((key) => ["DEL", key]),
          undefined,
          "control",
        );
      }
    }
  }
}
