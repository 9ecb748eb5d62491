// @ts-check
// A Cachelet replica of Redis 8.8 or Valkey 9.1 loses no write. CACHELET_COMMANDS and CACHELET_SEED select a longer run.
// needs: redis8-server, valkey-server
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { referenceServer } from "../../scripts/servers.mjs";
import { factsOf } from "../js/oracle/facts.mjs";
import { declarations } from "../js/oracle/generate.mjs";
import { contents, tokensOf, workload } from "./workload.mjs";
import { connected, served, standing, until, write } from "./servers.mjs";

const SEED = Number(process.env.CACHELET_SEED ?? 1);
const COMMANDS = Number(process.env.CACHELET_COMMANDS ?? 6000);
/** The data is compared this often, because later commands overwrite the evidence of a lost write. */
const COMMANDS_PER_ROUND = 1000;
/** Arrays and vector sets are not supported, and the others only exist in a cluster. */
const OTHER_TYPES = /^(ar|V|trimslots$|cluster\|)/;

/**
 * Waits until the replica has the master's data, which changes for a moment longer while keys and fields expire.
 * @param {any} master
 * @param {any} replica
 * @returns {Promise<number>} the number of keys
 */
async function converged(master, replica) {
  let [expected, actual] = [{}, {}];
  const isEqual = async () => {
    await master.call("WAIT", 1, 1000);
    [expected, actual] = [await contents(master.link), await contents(replica.link)];
    return isDeepStrictEqual(actual, expected);
  };
  await until(isEqual, { timeoutMs: 15_000 }).catch((error) => {
    assert.deepEqual(actual, expected);
    throw error;
  });
  return Object.keys(actual).length;
}

for (const name of ["redis8", "valkey"]) {
  const { redis, cachelet } = served(await referenceServer(name));

  describe(name, () => {
    test("every write command and option of the master exists here", async () => {
      const known = new Map(declarations.map((/** @type {any} */ one) => [one.name, tokensOf(one.arguments)]));
      const missing = [];
      for (const container of JSON.parse(await factsOf((await redis()).port))) {
        for (const command of [container, ...(container.subcommands ?? [])]) {
          if (!command.flags.includes("write") || OTHER_TYPES.test(command.name)) continue;
          const tokens = known.get(command.name);
          if (!tokens) missing.push(command.name);
          else missing.push(...tokensOf(command.arguments).filter((token) => !tokens.includes(token)));
        }
      }
      assert.deepEqual(missing, []);
    });

    test("a replica has the master's data under a generated workload, and rejects no command", async (t) => {
      const master = await redis();
      const clients = [workload(SEED), workload(SEED + 1)];
      const round = () => write(master, clients, COMMANDS_PER_ROUND / clients.length);
      await round();
      const replica = await cachelet();
      await replica.call("REPLICAOF", "127.0.0.1", master.port);
      await Promise.all([round(), connected(replica)]);
      let keys = await converged(master, replica);
      for (let sent = 2 * COMMANDS_PER_ROUND; sent < COMMANDS; sent += COMMANDS_PER_ROUND) {
        await round();
        keys += await converged(master, replica);
      }

      const statistics = await master.call("INFO", "stats");
      assert.match(statistics, /\nsync_full:1\r/);
      assert.match(statistics, /\nexpired_keys:[1-9]/);
      assert.match(statistics, /\nexpired_(subkeys|fields):[1-9]/);
      assert.match(await replica.call("INFO", "stats"), /\nunexpected_error_replies:0\r/, replica.output());
      assert.ok(keys > 50);
      t.diagnostic(`${keys} keys compared, ${(await standing(replica)).master_repl_offset} bytes replicated`);
    });
  });
}
