// Real Redis, which runs the same requests as the model on the same manual clock.
import { FakeClock } from "../js/fake-clock.mjs";
import { explainBy } from "../js/oracle/compare.mjs";
import { assertContents, contentsOf } from "./contents.mjs";
import { deletions, everywhere } from "./model.mjs";
import { askAll, RedisConnection } from "./wire.mjs";

export class Redis {
  /** Names of keys that Redis cannot have as the model does, for example after a JSON command. */
  #divergent = new Set();
  #server;
  #clock;

  static async open(t, server, now) {
    const redis = new Redis();
    redis.#server = server;
    redis.#clock = new FakeClock(server.directory, now);
    for (const name of ["client", "control"]) {
      redis[name] = await RedisConnection.open(server.port);
      t.after(() => redis[name].close());
    }
    await askAll(redis.control, [["FLUSHALL"], ["FUNCTION", "FLUSH"], ["DEBUG", "SET-ACTIVE-EXPIRE", 0]]);
    explainBy(server.rows, server.spelling);
    return redis;
  }

  set now(time) {
    if (time !== this.#clock.now) this.#clock.advance(time - this.#clock.now);
  }

  /** Returns the replies, or undefined if they cannot be compared. `isAborted` says that the model discarded it. */
  async run(request, isAborted = false) {
    const isComparable = request.names.every((name) => this.#server.known.has(name)) && this.has(request.keyNames);
    // Without the command that aborted it, the rest of a transaction would run.
    if (!isComparable && isAborted) return undefined;
    if (!isComparable && request.writes) this.diverge(request.keyNames);
    // Commands such as SWAPDB have to run in any case.
    if (!isComparable && !request.declarations.some(({ keys }) => keys.length === 0)) return undefined;
    const isComplete = isComparable && !(request.usesOtherKeys && this.#divergent.size > 0);
    if (!isComplete && request.writes) this.diverge(request.keyNames);
    // An unknown command would abort the transaction or the script.
    const known = isComparable ? request : request.only((at) => this.#server.known.has(request.names[at]));
    const replies = await this.client.send(known.wire);
    return isComplete ? replies : undefined;
  }

  /** Whether it has these keys as the model does. */
  has(keys) {
    return !keys.some((key) => this.#divergent.has(key));
  }

  diverge(keys) {
    for (const key of keys) this.#divergent.add(key);
  }

  async delete(targets) {
    await askAll(this.control, deletions(targets));
  }

  /** Keys can be compared again once the model has none of that name. */
  async converge(model, keys) {
    for (const key of keys.filter((name) => this.#divergent.has(name))) {
      const targets = everywhere([key]);
      if ((await model.askEach(targets, () => ["EXISTS", key])).includes("1")) continue;
      await this.delete(targets);
      this.#divergent.delete(key);
    }
  }

  async compare(model) {
    const contents = await contentsOf(this.control, { hasFieldTtls: await model.hasFieldTtls() });
    // Redis 8.8 limits ENTRIESREAD to the number of entries added.
    const ignored = this.#server.version.startsWith("8.") ? ["read counters"] : [];
    const skips = (key) => this.#divergent.has(key);
    assertContents("contents differ from Redis", await model.contents(), contents, { ignored, skips });
  }
}
