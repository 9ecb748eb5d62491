// Commands on keys and values that `maxstorage` has moved out of memory. They have the same outcomes as any other command.
import { check, range, scenario } from "../registry.mjs";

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
