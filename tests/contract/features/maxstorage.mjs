// Commands on keys and values that `maxstorage` has moved out of memory. They have the same outcomes as any other command.
import { check, oneOf, range, same, scenario } from "../registry.mjs";

const large = (seed) => `${seed}:`.repeat(2_000);

scenario(
  "commands",
  "values in storage stay intact, and a write to one runs at most once",
  async ({ client, key, disruptWrite, onEachEngine }) => {
    const unload = () => onEachEngine("DEBUG", "UNLOAD-KEYS");
    const [keys, values] = [range(3).map(key), range(3).map(large)];
    await onEachEngine("CONFIG", "SET", "maxstorage", "1gb");
    await client.mset(Object.fromEntries(keys.map((name, index) => [name, values[index]])));
    await client.hset(key("hash"), { field: large("field") });
    await unload();
    const { error } = await disruptWrite("APPEND", () => client.append(keys[0], "more"));
    await unload();

    const [changed, ...others] = await client.mget(...keys);
    check(
      changed === `${values[0]}more` || (error && changed === values[0]),
      "APPEND ran once, or failed and did not run",
    );
    check(String(others) === String(values.slice(1)), "the other strings are intact");
    check((await client.hget(key("hash"), "field")) === large("field"), "the hash is intact");
    const infos = await onEachEngine("INFO", "persistence");
    const hits = Math.max(...infos.map((info) => Number(/stored_values_storage_hits:(\d+)/.exec(info)[1])));
    check(hits >= 4, `all four values were read from storage, got ${hits} reads`);
    check(
      infos.some((info) => /stored_keys_storage_hits:[1-9]/.test(info)),
      "keys were read from pages",
    );
  },
  "maxstorage",
);

/** Enough elements of 1 KB for parts. */
const PARTS_LENGTH = 400;

const element = (index) => `${index}:`.padEnd(1000, "-");

scenario(
  "commands",
  "collections in parts stay intact, and a transaction on them runs at most once",
  async ({ client, key, disruptWrite, onEachEngine }) => {
    const [list, stream, board] = ["list", "stream", "board"].map(key);
    const indexes = range(PARTS_LENGTH);
    const partReads = async () => {
      const infos = await onEachEngine("INFO", "persistence");
      return infos.reduce((sum, info) => sum + Number(/stored_parts_reads:(\d+)/.exec(info)[1]), 0);
    };
    await onEachEngine("CONFIG", "SET", "maxstorage", "1gb");
    await client.rpush(list, ...indexes.map(element));
    await client.call("ZADD", board, ...indexes.flatMap((index) => [index, element(index)]));
    const entries = client.pipeline();
    for (const index of indexes) entries.call("XADD", stream, `${index + 1}-0`, "job", element(index));
    await entries.exec();
    await onEachEngine("DEBUG", "UNLOAD-KEYS");
    const { error } = await disruptWrite("ZINCRBY", () =>
      client.multi().lpop(list).call("XADD", stream, "*", "job", "last").zincrby(board, 100.5, element(100)).exec(),
    );
    await onEachEngine("DEBUG", "UNLOAD-KEYS");

    const runs = PARTS_LENGTH - (await client.llen(list));
    oneOf(runs, error ? [0, 1] : [1], "the number of times that the transaction ran");
    same(await client.xlen(stream), PARTS_LENGTH + runs, "the stream's length");
    const reads = {
      list: [() => client.lindex(list, 200), element(200 + runs)],
      stream: [() => client.xrange(stream, "201", "201"), [["201-0", ["job", element(200)]]]],
      "sorted set": [() => client.zrank(board, element(100)), 100 + 100 * runs],
    };
    for (const [type, [read, expected]] of Object.entries(reads)) {
      const before = await partReads();
      same(await read(), expected, `the reply from the middle of the ${type}`);
      check((await partReads()) > before, `the ${type} was read from parts`);
    }
  },
  "maxstorage",
);
