// What the database should contain: an engine without limits, storage or restarts. It is compared with Redis in turn.
// Nothing expires in it. The simulator deletes keys and fields before their deadlines pass, so the expected contents
// do not depend on the code under test.
import { built } from "../memory/support/build.mjs";
import { range } from "../memory/support/values.mjs";
import { contentsOf } from "./contents.mjs";
import { batches, DATABASES } from "./data.mjs";
import { ask, askAll, EngineConnection, infoOf } from "./wire.mjs";

const { openSync } = await built("platform/node.js");

/** @typedef {{ db: number, key: string, fields?: string[] }} Target a key, or some of its fields */

/** Lists the keys, and then the fields, whose deadline is at most ARGV[1]. */
const FIND_DUE = `
  local limit, due, latest = tonumber(ARGV[1]), {}, 0
  local function isDue(at)
    if at < 0 or at > limit then return false end
    latest = math.max(latest, at)
    return true
  end
  for _, key in ipairs(redis.call('KEYS', '*')) do
    if isDue(redis.call('PEXPIRETIME', key)) then
      due[#due + 1] = {key}
    elseif ARGV[2] == 'true' and redis.call('TYPE', key).ok == 'hash' then
      local fields = {}
      for _, field in ipairs(redis.call('HKEYS', key)) do
        if isDue(redis.call('HPEXPIRETIME', key, 'FIELDS', 1, field)[1]) then fields[#fields + 1] = field end
      end
      if #fields > 0 then due[#due + 1] = {key, fields} end
    end
  end
  return {latest, due}`;

/** The total size of the keys, and the size of the largest. */
const MEASURE = `
  local total, largest = 0, 0
  for _, key in ipairs(redis.call('KEYS', '*')) do
    local size = redis.call('MEMORY', 'USAGE', key, 'SAMPLES', 0)
    total, largest = total + size, math.max(largest, size)
  end
  return {total, largest}`;

/** The commands that delete keys or fields. */
export const deletions = (targets) =>
  targets.flatMap(({ db, key, fields }) => [
    ["SELECT", db],
    ...(fields ? [...batches(fields, Infinity)].map((part) => ["HDEL", key, ...part]) : [["DEL", key]]),
  ]);

/** The keys with these names in all databases. */
export const everywhere = (keys) => range(DATABASES).flatMap((db) => keys.map((key) => ({ db, key })));

export class Model {
  /** The contents are cached until the next change. */
  #contents;

  /** With the seed of the database under test, most replies have the same order, and need no sorting to compare. */
  constructor(t, now, seed = 1, config = {}) {
    this.now = now;
    this.db = openSync({
      databases: DATABASES,
      seed: [seed, 1],
      now: () => this.now,
      scriptSteps: 2 ** 31,
      config: { "enable-debug-command": "yes", ...config },
      prepared: (instance) => (instance.onSchedule = () => {}),
    });
    t.after(() => this.db.instance.close());
    this.client = new EngineConnection(this.db);
    this.control = new EngineConnection(this.db);
  }

  run(request) {
    if (request.writes) this.#contents = undefined;
    return this.client.send(request.wire);
  }

  /** @param {Target[]} targets */
  async delete(targets) {
    if (targets.length > 0) this.#contents = undefined;
    await askAll(this.control, deletions(targets));
  }

  async usedMemory() {
    await ask(this.control, "MEMORY", "PURGE");
    return Number((await infoOf(this.control, "memory"))("used_memory"));
  }

  /** Runs a command on each target, and returns the replies. */
  async askEach(targets, command) {
    const replies = await askAll(
      this.control,
      targets.flatMap(({ db, key }) => [["SELECT", db], command(key)]),
    );
    return replies.filter((_, at) => at % 2 === 1);
  }

  /** All keys. */
  async targets() {
    const databases = await this.askEach(everywhere(["*"]), (pattern) => ["KEYS", pattern]);
    return databases.flatMap((keys, db) => keys.map((key) => ({ db, key })));
  }

  /** The memory of each target, in bytes. */
  async sizes(targets) {
    return (await this.askEach(targets, (key) => ["MEMORY", "USAGE", key, "SAMPLES", 0])).map(Number);
  }

  /** @returns {Promise<import("./memory-rules.mjs").Data>} */
  async data() {
    const databases = await this.askEach(everywhere([MEASURE]), (script) => ["EVAL", script, 0]);
    return {
      bytes: databases.reduce((bytes, [total]) => bytes + Number(total), 0),
      largest: Math.max(...databases.map(([, largest]) => Number(largest))),
    };
  }

  /** The keys that commands name. A malformed command names none. */
  async keysOf(commands) {
    const shorten = (arg) => arg.slice(0, 10_000);
    const replies = await this.control.send(
      commands.map((argv) => ["COMMAND", "GETKEYSANDFLAGS", ...argv.map(shorten)]),
    );
    const keys = replies.flatMap((reply) => (reply.isError ? [] : reply.value));
    return keys.map(([name, flags]) => ({
      name: name.length < 10_000 ? name : commands.flat().find((arg) => shorten(arg) === name),
      isOverwritten: flags.includes("OW"),
      isModified: flags.includes("RW"),
    }));
  }

  async hasFieldTtls() {
    return /subexpiry=[1-9]/.test(await ask(this.control, "INFO", "keyspace"));
  }

  async contents() {
    return (this.#contents ??= await contentsOf(this.control, { hasFieldTtls: await this.hasFieldTtls() }));
  }

  /** The keys and fields whose deadline is at most `time`, and the latest of those deadlines. */
  async dueBy(time) {
    const result = { targets: [], latest: 0 };
    const keyspace = await ask(this.control, "INFO", "keyspace");
    for (const [, db, keys, hashes] of keyspace.matchAll(/db(\d+):.*expires=(\d+).*subexpiry=(\d+)/g)) {
      if (keys === "0" && hashes === "0") continue;
      await ask(this.control, "SELECT", db);
      const [latest, due] = await ask(this.control, "EVAL", FIND_DUE, 0, time, hashes !== "0");
      result.latest = Math.max(result.latest, Number(latest));
      for (const [key, fields] of due) result.targets.push({ db: Number(db), key, fields });
    }
    return result;
  }

  /** Replaces the keys with these names by those of another server. */
  async copyFrom(connection, keys) {
    await this.delete(everywhere(keys));
    for (const { db, key } of everywhere(keys)) {
      const [, payload, deadline] = await askAll(connection, [
        ["SELECT", db],
        ["DUMP", key],
        ["PEXPIRETIME", key],
      ]);
      if (payload !== null)
        await askAll(this.control, [
          ["SELECT", db],
          ["RESTORE", key, deadline < 0 ? 0 : deadline, payload, "ABSTTL"],
        ]);
    }
  }
}
