// The commands of the `leaderboards` benchmark, and the model that their replies are checked against. It runs in workerd.
import { scattered } from "../maxstorage/data.mjs";
import { hash } from "../sessions/data.mjs";
import { BATCH, indexOf, memberOf, TOP_LENGTH } from "./data.mjs";

/** With millions of members, most scores have ties. */
const MAX_FIRST_SCORE = 1_000_000;

/** Large enough to move a member to a distant part of the order. */
const MAX_POINTS = 100_000;

/** A delayed job is due among this many of the latest ones. */
const DELAY_SPREAD = 10_000;

const VERIFIED_RANKS = 10;

function check(actual, expected, what) {
  if (String(actual) !== String(expected)) throw new Error(`${what} is ${actual}, not ${expected}`);
}

let draws = 0;
const random = (limit) => hash(++draws) % limit;

/** The methods that take a client are the steps that a benchmark can repeat. */
class Board {
  #filled = 0;
  #changed = 0;
  #cursor = "0";
  /** The members and scores that a scan has returned, and no batch has used yet. */
  #scanned = [];

  constructor(key, members) {
    this.key = key;
    this.scores = Int32Array.from({ length: members }, () => random(MAX_FIRST_SCORE));
  }

  #entryOf = (index) => ({ score: this.scores[index], member: memberOf(index) });

  #addPoints(index) {
    const points = 1 + random(MAX_POINTS);
    this.scores[index] += points;
    return points;
  }

  fillBatch(client) {
    const length = Math.min(BATCH, this.scores.length - this.#filled);
    return client.zadd(
      this.key,
      Array.from({ length }, () => this.#entryOf(this.#filled++)),
    );
  }

  /** Successive batches change every score once, in a scattered order. The client must be sync. */
  changeBatch(db) {
    for (let done = 0; done < BATCH; done++) {
      const index = scattered(this.#changed++, this.scores.length);
      check(db.zincrby(this.key, this.#addPoints(index), memberOf(index)), this.scores[index], "a score");
    }
  }

  /** Like `changeBatch()`, but in the order of ZSCAN, which is much faster and checks every score. */
  rescoreBatch(db) {
    while (this.#scanned.length < 2 * BATCH) {
      const [cursor, found] = db.call("ZSCAN", this.key, this.#cursor, "COUNT", BATCH);
      this.#cursor = cursor;
      this.#scanned.push(...found);
    }
    const batch = this.#scanned.splice(0, 2 * BATCH);
    const entries = Array.from({ length: BATCH }, (_, at) => {
      const index = indexOf(batch[2 * at]);
      check(batch[2 * at + 1], this.scores[index], "a scanned score");
      this.#addPoints(index);
      return this.#entryOf(index);
    });
    db.zadd(this.key, entries);
  }

  async increment(client) {
    const index = random(this.scores.length);
    check(await client.zincrby(this.key, this.#addPoints(index), memberOf(index)), this.scores[index], "a score");
  }

  async updateMany(client) {
    const entries = Array.from({ length: BATCH }, () => {
      const index = random(this.scores.length);
      this.#addPoints(index);
      return this.#entryOf(index);
    });
    await client.zadd(this.key, entries);
  }

  /** Counting the exact rank would take longer than the command, so only `verify()` does. */
  async rank(client) {
    check(typeof (await client.zrevrank(this.key, memberOf(random(this.scores.length)))), "number", "a rank's type");
  }

  rankNothing(client) {
    return client.zrevrank(this.key, "nobody");
  }

  async top(client) {
    const entries = await client.zrange(this.key, 0, TOP_LENGTH - 1, { rev: true, withscores: true });
    check(entries.length, TOP_LENGTH, "the length of the top");
  }

  async verify(client) {
    for (let done = 0; done < VERIFIED_RANKS; done++) {
      const index = random(this.scores.length);
      const own = this.scores[index];
      const isAhead = (score, other) => score > own || (score === own && other > index);
      const rank = this.scores.reduce((ahead, score, other) => ahead + Number(isAhead(score, other)), 0);
      check(await client.zrevrank(this.key, memberOf(index)), rank, "a rank");
    }
  }
}

/** A set that gets members at one end, and loses as many at the other. */
class Window {
  #head = 0;
  #tail = 0;

  constructor(key) {
    this.key = key;
  }

  #next = (delay = 0) => ({ score: this.#tail + delay, member: memberOf(this.#tail++) });

  fillBatch(client) {
    return client.zadd(
      this.key,
      Array.from({ length: BATCH }, () => this.#next()),
    );
  }

  async slide(client) {
    await client.zadd(this.key, [this.#next()]);
    check(await client.zremrangebyscore(this.key, "-inf", this.#head++), 1, "the number of removed members");
  }

  /** Leaves gaps and ties among the scores, so `slide()` cannot follow it. */
  async delay(client) {
    await client.zadd(this.key, [this.#next(random(DELAY_SPREAD))]);
    check((await client.zpopmin(this.key)).flat().length, 2, "the length of a popped entry");
  }
}

/**
 * The objects share this isolate, so their models outlive their instances.
 * @type {Map<string, (Board | Window)[]>}
 */
const models = new Map();

/**
 * Runs a step on the next of a target's sets.
 * @param {import("./data.mjs").Target} target
 */
export function runStep(client, { kind, name, members, sets = 1, isWindow }, step) {
  const id = `${kind} ${name}`;
  const create = (_, number) => new (isWindow ? Window : Board)(`board:${number}`, members);
  if (!models.has(id)) models.set(id, Array.from({ length: sets }, create));
  const queue = models.get(id);
  queue.push(queue.shift());
  return queue[0][step](client);
}
