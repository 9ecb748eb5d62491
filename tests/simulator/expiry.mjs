// Follows the clock, and checks that nothing is readable after its deadline.
//
// The model loses keys and fields as soon as they are due. The database and Redis keep them until a command or the
// background cycle reclaims them, so commands also run while expired data is still in memory.
import { isDeepStrictEqual } from "node:util";
import { assertContents, contentsOf, targetOf } from "./contents.mjs";
import { batches } from "./data.mjs";
import { excerpt, Failure } from "./failure.mjs";
import { everywhere } from "./model.mjs";
import { ask, askAll } from "./wire.mjs";

/** Background expiration has this many rounds to reclaim what is due. */
const MAX_ROUNDS = 1000;
const ROUND_MS = 100;

async function assertUnreadable(connection, targets, where = "") {
  for (const part of batches(targets, 100)) {
    const reads = part.flatMap(({ db, key, fields }) =>
      (fields ? [...batches(fields, 200)].map((some) => ["HMGET", key, ...some]) : [["EXISTS", key]]).map((argv) => ({
        db,
        argv,
      })),
    );
    for (const some of batches(reads, reads.length > part.length ? 1 : 100)) {
      const replies = await connection.send(some.flatMap(({ db, argv }) => [["SELECT", String(db)], argv]));
      const at = some.findIndex(({ argv }, index) => {
        const { value } = replies[2 * index + 1];
        return argv[0] === "EXISTS" ? value !== "0" : value.some((item) => item !== null);
      });
      if (at < 0) continue;
      const { argv } = some[at];
      throw new Failure(
        `readable after its deadline${where}: ${argv[0]}`,
        `${excerpt(argv.join(" "))} returns ${excerpt(replies[2 * at + 1].text)}`,
      );
    }
  }
}

/** Removes expired keys and fields from memory. HRANDFIELD reclaims all fields, or one batch if memory is short. */
async function reclaim(connection, targets) {
  const commandsFor = ({ db, key, fields }) => [
    ["SELECT", String(db)],
    [fields ? "HLEN" : "EXISTS", key],
    [fields ? "HRANDFIELD" : "EXISTS", key],
    [fields ? "HLEN" : "EXISTS", key],
  ];
  while (targets.length > 0) {
    const replies = await connection.send(targets.flatMap(commandsFor));
    targets = targets.filter((_, at) => replies[4 * at + 1].text !== replies[4 * at + 3].text);
  }
}

export class Expiry {
  #world;
  /** Expired keys and fields that may still be in memory. */
  #due = [];
  /** The most memory that those take. The model no longer has them. */
  dueBytes = 0;
  /** The hashes whose expired fields were reclaimed, by database and key. */
  #reclaimed = new Map();

  constructor(world) {
    this.#world = world;
  }

  /** Moves the model and Redis to the simulation's time. */
  async follow() {
    const { simulation, model, redis } = this.#world;
    if (model.now === simulation.now) return;
    let due;
    // In the very millisecond of its deadline, Redis' background cycle deletes a field that commands still see.
    while ((due = await model.dueBy(simulation.now)).latest === simulation.now) simulation.now++;
    for (const size of await model.sizes(due.targets)) this.dueBytes += size;
    await model.delete(due.targets);
    this.#due = this.#due.concat(due.targets);
    this.#world.count("expired keys and hashes", due.targets.length);
    model.now = simulation.now;
    if (redis) redis.now = simulation.now;
  }

  /** As in Redis, expiration alone causes no snapshot. Without a log, expired fields are in memory again after a restart. */
  noteRestart() {
    this.#due = this.#due.concat([...this.#reclaimed.values()]);
  }

  /** Removes expired fields from an independent copy. As in Redis, a hash exists until its last one is reclaimed. */
  reclaimIn(copy) {
    return reclaim(copy, [...this.#reclaimed.values()]);
  }

  /** Whether a request can meet expired data that has not been reclaimed. */
  affects(request) {
    return this.#due.some(({ key, fields }) => request.usesOtherKeys || (fields && request.keyNames.includes(key)));
  }

  /** Settles before a request whose effect on expired data could not be followed. */
  async prepare(request) {
    const isFollowed =
      request.commands.length === 1 && !request.usesOtherKeys && !this.#world.isShared && request.names[0] !== "spop";
    if (this.#due.length > 0 && !isFollowed) await this.settle();
  }

  /**
   * Reads everything that has expired, which also reclaims it. `copy` is a connection to a replica, which must hide the
   * same data before it hears from its master.
   */
  async settle(copy) {
    await this.follow();
    const world = this.#world;
    const { subject, redis } = world;
    if (this.#due.length === 0) return;
    if (!world.isShared && this.#due.some(({ fields }) => fields)) {
      // Expired fields stay in memory while an exclusive snapshot pauses writes. A write waits for the end of that.
      await subject.control.send([["DEL", "no such key"]]);
      await this.follow();
    }
    const expired = await this.#stillMissing(this.#due.splice(0));
    for (const { db, key, fields } of expired) if (fields) this.#reclaimed.set(`${db} ${key}`, { db, key, fields });
    if (copy) await assertUnreadable(copy, expired, " on the replica");
    await assertUnreadable(subject.control, expired);
    for (const side of [subject, redis]) if (side) await reclaim(side.control, expired);
    await assertUnreadable(
      subject.control,
      expired.filter(({ isLast }) => isLast).map(({ db, key }) => ({ db, key })),
    );
    await world.absorbEvictions("expiration");
    this.dueBytes = 0;
  }

  /**
   * A write to a hash with expired fields may act as if they were gone, like the model, or like Redis, where for example
   * the key keeps its TTL. The other side then follows the database.
   */
  async reconcile({ keyNames: keys, names, commands }) {
    const { subject, model, redis } = this.#world;
    // The write may have moved expired fields to another key.
    const hashes = everywhere(keys).map((target) => ({ ...target, fields: [] }));
    await this.settle();
    for (const side of [subject, redis]) if (side) await reclaim(side.control, hashes);
    const [actual, ideal] = [await subject.contents({ keys }), await contentsOf(model.control, { keys })];
    const real = redis?.has(keys) ? await contentsOf(redis.control, { keys }) : undefined;
    if (isDeepStrictEqual(actual, ideal)) {
      if (!isDeepStrictEqual(real, ideal)) redis?.diverge(keys);
    } else if (!real || (await this.#world.absorbEvictions("comparison")) > 0) await this.#world.discard(keys);
    else if (names[0] === "hsetex" && commands[0].some((arg) => /^keepttl$/i.test(arg))) {
      // Redis keeps an expired field's deadline, and so loses the new value. Only the key's TTL may follow Redis.
      for (const [id, { TTL }] of actual) {
        const { db, key } = targetOf(id);
        if (TTL === "-1" || TTL !== (real.get(id)?.TTL ?? TTL)) continue;
        await askAll(model.control, [
          ["SELECT", db],
          ["PEXPIREAT", key, TTL],
        ]);
      }
      const expected = isDeepStrictEqual(actual, real) ? real : await contentsOf(model.control, { keys });
      assertContents("KEEPTTL on a hash with expired fields", actual, expected);
      await this.#world.discard(keys);
    } else {
      assertContents("write to a hash with expired fields", actual, real);
      await model.copyFrom(redis.control, keys);
    }
  }

  /** Leaves out the keys and fields that have been written again. */
  async #stillMissing(targets) {
    const { model } = this.#world;
    const types = await model.askEach(targets, (key) => ["TYPE", key]);
    const missing = [];
    for (const [at, target] of targets.entries()) {
      if (types[at] === "none") missing.push({ ...target, isLast: target.fields !== undefined });
      else if (types[at] === "hash" && target.fields) {
        await ask(model.control, "SELECT", target.db);
        const times = await askAll(
          model.control,
          [...batches(target.fields, Infinity)].map((part) => ["HTTL", target.key, "FIELDS", part.length, ...part]),
        );
        const flat = times.flat();
        missing.push({ ...target, fields: target.fields.filter((_, index) => flat[index] === "-2") });
      }
    }
    return missing;
  }

  /** Checks that background work alone reclaims the expired keys and fields. */
  async awaitReclamation() {
    const { simulation, subject, model, isShared } = this.#world;
    await this.follow();
    if (this.#due.length === 0 || isShared) return;
    const sizes = async (connection) => {
      const keyspace = await ask(connection, "INFO", "keyspace");
      const hashes = this.#due.filter(({ fields }) => fields);
      const replies =
        hashes.length === 0
          ? []
          : await connection.send(
              hashes.flatMap(({ db, key }) => [
                ["SELECT", String(db)],
                ["HLEN", key],
              ]),
            );
      const total = (numbers) => numbers.reduce((sum, number) => sum + (Number(number) || 0), 0);
      return [
        total([...keyspace.matchAll(/:keys=(\d+)/g)].map(([, keys]) => keys)),
        total(replies.map(({ frame }) => frame.head)),
      ];
    };
    const expected = await sizes(model.control);
    for (let round = 0; ; round++) {
      simulation.now += ROUND_MS;
      await simulation.step();
      this.#world.replica?.deliver();
      // Looking at a hash reclaims some of its fields too.
      if (round % 3 < 2) continue;
      const actual = await sizes(subject.control);
      if (actual.every((size, at) => size <= expected[at])) return;
      if (round >= MAX_ROUNDS)
        throw new Failure(
          "expired data is not reclaimed",
          `There are ${actual} keys and fields instead of ${expected}`,
        );
    }
  }
}
