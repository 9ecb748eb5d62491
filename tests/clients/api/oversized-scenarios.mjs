// @ts-check
// Scenarios for any Cachelet client whose engine has a memory limit of 8 MB. They run in Node and in workerd.
import assert from "node:assert/strict";

export const MEMORY_LIMIT = "8mb";
export const HUGE = "x".repeat(9e6);

/** Clients that call the engine directly throw a RangeError. The others receive error replies. */
export const ERRORS = {
  direct: {
    command: { name: "RangeError", message: /^out of memory for a request/ },
    transaction: { name: "RangeError", message: /^out of memory for a request/ },
  },
  remote: { command: { name: "ReplyError", code: "OOM" }, transaction: { name: "ReplyError", code: "EXECABORT" } },
};

/** @typedef {(client: any, errors: typeof ERRORS[keyof typeof ERRORS]) => Promise<void>} Scenario */

/** @param {() => unknown} run @param {object} expected */
const fails = (run, expected) => assert.rejects(async () => run(), expected);

/** @type {Record<string, Scenario>} */
export const OVERSIZED = {
  async "an oversized command fails alone"(client, errors) {
    const attempts = [() => client.incr("{t}n"), () => client.set("{t}big", HUGE), () => client.incr("{t}n")];
    const [before, oversized, after] = attempts.map(async (attempt) => attempt());
    await assert.rejects(/** @type {Promise<unknown>} */ (oversized), errors.command);
    assert.deepEqual([await before, await after], [1, 2]);
  },

  async "the rest of a pipeline runs"(client, errors) {
    const pipeline = () => client.pipeline().incr("{t}n").set("{t}big", HUGE).incr("{t}n");
    const [before, error, after] = await pipeline().exec({ keepErrors: true });
    assert.deepEqual([before, error.name, error.code, after], [1, "ReplyError", "OOM", 2]);
    await fails(() => pipeline().exec(), errors.command);
    assert.equal(await client.get("{t}n"), "4");
  },

  async "a transaction is discarded as a whole"(client, errors) {
    await fails(() => client.multi().incr("{t}n").set("{t}big", HUGE).incr("{t}n").exec(), errors.transaction);
    assert.equal(await client.incr("{t}n"), 1);
    assert.deepEqual(await client.multi().incr("{t}n").exec(), [2]);
  },

  async "a script with an oversized argument does not start"(client, errors) {
    const script = client.script("return redis.call('INCR', KEYS[1])", { keys: 1 });
    await fails(() => script("{t}n", HUGE), errors.command);
    assert.equal(await script("{t}n", "small"), 1);
  },
};

/**
 * These need a client with a single connection.
 * @type {Record<string, Scenario>}
 */
export const CONNECTION_STATE = {
  async "the selected database and watches survive an oversized command"(client, errors) {
    await client.select(2);
    await client.watch("n");
    await client.set("n", 1);
    await fails(() => client.set("big", HUGE), errors.command);
    assert.equal(await client.multi().incr("n").exec(), null);
    assert.equal(await client.get("n"), "1");
  },

  async "an oversized command aborts a transaction that call() opened"(client, errors) {
    await client.call("MULTI");
    await client.incr("n");
    await fails(() => client.set("big", HUGE), errors.command);
    await fails(() => client.call("EXEC"), { code: "EXECABORT" });
    assert.equal(await client.incr("n"), 1);
  },

  async "a nested transaction leaves the outer one as it was"(client) {
    await client.call("MULTI");
    await client.incr("n");
    await fails(() => client.multi().incr("n").exec(), { message: /can not be nested/ });
    assert.deepEqual(await client.call("EXEC"), [1]);
  },

  async "a blocking command inside MULTI is queued"(client) {
    await client.rpush("queue", "a");
    const commands = [["MULTI"], ["BLPOP", "queue", 0], ["BLPOP", "queue", 0], ["EXEC"]];
    const replies = await Promise.all(commands.map((args) => client.call(...args)));
    assert.deepEqual(replies, ["OK", "QUEUED", "QUEUED", [["queue", "a"], null]]);
    await client.call("MULTI");
    assert.equal(await client.call("BLPOP", "queue", 0), "QUEUED");
    await client.call("DISCARD");
    if (!client.blpop) return;
    // Afterwards, it blocks on a separate connection again.
    const popped = client.blpop("queue", 0);
    await client.rpush("queue", "b");
    assert.deepEqual(await popped, ["queue", "b"]);
  },
};

/**
 * These also need ACL users.
 * @type {Record<string, Scenario>}
 */
export const PERMISSIONS = {
  async "nothing runs if the user may not run MULTI"(client) {
    assert.deepEqual(await client.multi().incr("n").exec(), [1]);
    await client.call("ACL", "SETUSER", "plain", "on", ">secret", "~*", "+@all", "-multi");
    await client.call("AUTH", "plain", "secret");
    const transaction = () => client.multi().incr("n").exec();
    const refusals = [fails(transaction, { code: "NOPERM" }), fails(transaction, { code: "NOPERM" })];
    assert.equal(await client.get("n"), "1");
    await Promise.all(refusals);
  },
};
