// @ts-check
// What Redis 8 and Valkey 9 masters send besides data commands.
// needs: redis8-server, valkey-server
import assert from "node:assert/strict";
import { describe, test } from "node:test";
import { referenceServer } from "../../scripts/servers.mjs";
import { isServed, node } from "../cluster/nodes.mjs";
import { follow, served, until } from "./servers.mjs";

const { cachelet } = served();
const masters = {
  "Redis 8": served(await referenceServer("redis8")).redis,
  Valkey: served(await referenceServer("valkey")).redis,
};

const library = (/** @type {string} */ name) =>
  `#!lua name=${name}\nredis.register_function{function_name='${name}', callback=function() return 1 end, flags={'no-writes'}}`;

describe("replicas follow a slot migration without an error", { concurrency: true }, () => {
  for (const [name, start] of Object.entries(masters)) {
    test(name, async () => {
      const [source, target, ...replicas] = await Promise.all([node(start), node(start), cachelet(), cachelet()]);
      await source.call("CLUSTER", "ADDSLOTSRANGE", 0, 9999);
      await target.call("CLUSTER", "ADDSLOTSRANGE", 10000, 16383);
      const [, bus] = (await target.call("CONFIG", "GET", "cluster-port")).split(",");
      await source.call("CLUSTER", "MEET", "127.0.0.1", target.port, bus);
      await Promise.all([source, target].map(isServed));
      // The key b is in slot 3300, and c is in slot 7365. Valkey sends field expirations only to a recent replica.
      await source.call("SET", "b", 1);
      await source.call("HSETEX", "c", "EX", 3600, "FIELDS", 1, "field", 1);
      await source.call("FUNCTION", "LOAD", library("early"));
      await Promise.all([follow(replicas[0], source), follow(replicas[1], target)]);
      assert.ok(Number(await replicas[0].call("HTTL", "c", "FIELDS", 1, "field")) > 0);

      await source.call("FUNCTION", "LOAD", library("late"));
      await source.call("PUBLISH", "channel", "message");
      if (name === "Valkey") await source.call("CLUSTER", "MIGRATESLOTS", "SLOTSRANGE", 3000, 4000, "NODE", target.id);
      else await target.call("CLUSTER", "MIGRATION", "IMPORT", 3000, 4000);
      const keys = async () => (await Promise.all(replicas.map((replica) => replica.call("KEYS", "*")))).join(" ");
      await until("the key has moved", async () => (await keys()) === "c b");
      assert.equal(await replicas[0].call("FCALL_RO", "late", 0), "1");
      for (const replica of replicas) {
        assert.match(await replica.call("INFO", "stats"), /unexpected_error_replies:0\r/, replica.output());
      }
    });
  }
});
