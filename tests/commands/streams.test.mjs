// Generated stream workloads beside Redis 8.8: the same replies, and the same state after replication either way.
// CACHELET_ROUNDS=400 compares 200,000 commands.
// needs: redis8-server, libfaketime
import assert from "node:assert/strict";
import { test } from "node:test";
import { openSync } from "../../dist/platform/node.js";
import { referenceServer } from "../../scripts/servers.mjs";
import { startRedis } from "../js/oracle/server.mjs";
import { Ours, Theirs } from "../js/oracle/sides.mjs";
import { encode } from "../js/oracle/transcript.mjs";
import { KEYS, StreamGenerator } from "./stream-workload.mjs";
import { until } from "../support/wait.mjs";
import { follow, served } from "../replication/servers.mjs";

const ROUNDS = Number(process.env.CACHELET_ROUNDS ?? 8);
const program = await referenceServer("redis8");
const { redis, cachelet } = served(program);

/** XINFO keeps the form of Redis 7.4, including how it estimates a group's progress. */
const LATER_FIELDS = /^(?:idmp-|[pi]ids-|nacked-count|entries-read|lag|radix-tree-nodes)/;

/** Removes the matching fields from the maps of an XINFO reply. */
function without(pattern, reply) {
  if (!Array.isArray(reply)) return reply;
  const isMap = reply[0] === "length" || reply[0] === "name";
  return reply.filter((_, at) => !isMap || !pattern.test(reply[at - (at % 2)])).map((item) => without(pattern, item));
}

const plain = (frame) => frame.items?.map(plain) ?? (frame.type === "$" ? frame.body : frame.text);

test("replies and notifications equal those of Redis 8.8", async (t) => {
  const server = await startRedis(program, { frozen: true });
  const db = openSync({ now: () => server.clock.now });
  const [ours, theirs] = [new Ours(db), new Theirs(server.port)];
  t.after(() => Promise.all([theirs.close(), db.close(), server.stop()]));
  ours.open(2);
  await theirs.open(2);

  /** Runs each command here as it is generated, then all of them on Redis. */
  async function compare(index, commands, observe) {
    const sent = [];
    for (const command of commands) {
      ours.send(index, encode(command));
      observe?.(command, ours.frames(index).at(-1).body);
      sent.push(command);
    }
    theirs.send(index, sent.map((command) => encode(command)).join(""));
    const expected = ours.frames(index).splice(0);
    await until(() => theirs.frames(index).length >= expected.length, { intervalMs: 1 });
    for (const [at, frame] of theirs.frames(index).splice(0).entries()) {
      const [here, there] = [expected[at], frame].map((one) => without(LATER_FIELDS, plain(one)));
      assert.deepEqual(here, there, `${JSON.stringify(sent[at])}\n${JSON.stringify(here)}\n${JSON.stringify(there)}`);
    }
  }

  await compare(0, [["CONFIG", "SET", "notify-keyspace-events", "Kt"]]);
  await compare(1, [["PSUBSCRIBE", "*"]]);
  for (let round = 0; round < ROUNDS; round++) {
    const generator = new StreamGenerator(round, true);
    const batch = function* () {
      for (let count = 0; count < 25; count++) yield generator.next();
    };
    for (const side of [ours, theirs]) side.send(0, encode(["HELLO", String(2 + (round % 2))]));
    await until(() => theirs.frames(0).length > 0, { intervalMs: 1 });
    for (const side of [ours, theirs]) side.frames(0).splice(0);
    await compare(0, generator.prelude());
    for (let count = 0; count < 20; count++) {
      await compare(0, batch(), (command, reply) => generator.observe(command, reply));
      server.clock.advance(generator.below(30));
    }
    await compare(1, [["PING"]]);
  }
});

test("IDMPAUTO derives the idempotency IDs that Redis does, for every length", async () => {
  const [ours, theirs] = await Promise.all([cachelet(), redis("--stream-idmp-maxsize", 1000)]);
  const lengths = [...Array(260).keys(), 1015, 1016, 1017, 5000];
  const text = (length) => Array.from({ length }, (_, at) => (at * at) % 10).join("");
  const add = (server) => Promise.all(lengths.map((n) => server.call("XADD", "s", "IDMPAUTO", "p", "*", "", text(n))));
  const ids = await add(theirs);
  await ours.call("RESTORE", "s", 0, await theirs.link.call("DUMP", "s"));
  assert.deepEqual(await add(ours), ids);
});

/** All replicated state of a stream, as `inspector`, a Redis 8.8, sees it in its payload. `null` if it refuses that. */
async function stateOf(server, key, inspector) {
  const words = (reply) =>
    Array.isArray(reply) ? reply.map(words) : String(reply?.buffer ? Buffer.from(reply) : reply);
  const ask = async (...args) => words(await inspector.link.ask(...args));
  const state = [];
  if ((await ask("RESTORE", key, 0, await server.link.call("DUMP", key), "REPLACE")) !== "OK") return null;
  const unreplicated = /^(?:seen-time|active-time|iids-added|iids-duplicates|radix-tree|entries-read|lag)/;
  state.push(without(unreplicated, await ask("XINFO", "STREAM", key, "FULL", "COUNT", 0)));
  // Only released entries have been idle this long. They come in the order of their release.
  const released = await ask("XREADGROUP", "GROUP", "g", "x", "CLAIM", 1e9, "STREAMS", key, ">");
  state.push(Array.isArray(released) ? released[0][1].map(([id]) => id) : []);
  for (let name = 0; name < 12; name++) {
    const length = await ask("XLEN", key);
    const id = await ask("XADD", key, "IDMP", "p", name, "*", "f", "v");
    state.push(length === (await ask("XLEN", key)) ? id : "new");
  }
  return state;
}

for (const [kind, start] of Object.entries({ Cachelet: cachelet, "Redis 8.8": redis })) {
  test(`replicas of ${kind} end with equal streams`, async () => {
    const [master, ours, theirs, inspector] = await Promise.all([start(), cachelet(), redis(), redis()]);
    for (let round = 0; round < ROUNDS / 4; round++) {
      const generator = new StreamGenerator(1000 + round, start === cachelet);
      for (const command of generator.prelude()) {
        const servers = command[0] === "CONFIG" ? [master, ours, theirs] : [master];
        await Promise.all(servers.map((server) => server.call(...command)));
      }
      for (let count = 0; count < 500; count++) {
        // Redis does not always repeat ACKED trimming exactly on a replica, so its replicas must start together with it.
        if (round === 0 && count === (start === cachelet ? 250 : 0))
          await Promise.all([follow(ours, master), follow(theirs, master)]);
        const command = generator.next();
        generator.observe(command, await master.call(...command).catch(() => {}));
      }
      await master.call("INCR", "written");
      assert.equal(await master.call("WAIT", 2, 20_000), "2");
      for (const key of KEYS) {
        const actual = await stateOf(ours, key, inspector);
        assert.ok(actual);
        // Redis refuses its own payload if trimming has left a node without live entries.
        assert.deepEqual(actual, (await stateOf(theirs, key, inspector)) ?? actual);
        if (start === cachelet) assert.deepEqual(await stateOf(master, key, inspector), actual);
      }
    }
  });
}
