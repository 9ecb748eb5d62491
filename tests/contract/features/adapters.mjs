// The Keyv and unstorage adapters. Keyv 5 needs Node's Buffer, so tests/cache/keyv.test.mjs covers that version.
import { keyvStore } from "cachelet/keyv";
import { unstorageDriver } from "cachelet/unstorage";
import Keyv from "keyv";
import { createStorage } from "unstorage";
import { check, feature, oneOf, range, same, scenario } from "../registry.mjs";

feature("adapters", { title: "Keyv and unstorage", errors: ({ errorsOf }) => errorsOf("commands") });

/** Keys in many hash slots, with every arrangement of braces. */
const KEYS = ["{a}", "{b}1", "{}", "}{", "x{", "[*]", "user:1", "1", ...range(8).map((index) => `key:${index}`)].sort();

scenario(
  "adapters",
  "batches, iteration and clear() cover every slot, and a lost write is reported",
  async (context) => {
    const { client, peer, disruptWrite, repeat } = context;
    // Without a listener for "error", Keyv 6 rejects.
    const keyv = new Keyv({ store: keyvStore(client), namespace: "user" });
    const storage = createStorage({ driver: unstorageDriver(client) });
    const entriesOf = (value) => KEYS.map((key) => ({ key, value: `${key} ${value}` }));
    const valuesOf = (value) => entriesOf(value).map((entry) => entry.value);
    const checkKeys = async () => {
      const iterated = [];
      for await (const [key] of keyv.iterator()) iterated.push(key);
      same([iterated.sort(), (await storage.getKeys()).sort()], [KEYS, KEYS], "the keys");
    };

    await client.set("other", "stays");
    await keyv.setMany(entriesOf("old"));
    await storage.setItems(entriesOf("old"), { ttl: 3600 });
    const { error } = await disruptWrite("SET", () =>
      repeat(async () => {
        check((await keyv.setMany(entriesOf("new"))).every(Boolean), "setMany() succeeds");
        await storage.setItems(entriesOf("new"), { ttl: 3600 });
        await checkKeys();
      }),
    );
    const items = (await storage.getItems(KEYS)).map(({ value }) => value);
    for (const values of [await keyv.getMany(KEYS), items])
      for (const [index, value] of values.entries())
        oneOf(value, [valuesOf("new")[index], ...(error ? [valuesOf("old")[index]] : [])], "the value");
    await checkKeys();

    await storage.setItemRaw("{b}raw", Uint8Array.of(0, 255));
    same([...(await storage.getItemRaw("{b}raw"))], [0, 255], "the raw item");
    check((await storage.getMeta("{a}")).ttl > 0, "the item has a TTL");
    same(await keyv.deleteMany(["{a}", "absent", "user:1"]), [true, false, true], "the result of deleteMany()");
    same(await keyv.hasMany(["{a}", "1"]), [false, true], "the result of hasMany()");
    await Promise.all([keyv.clear(), storage.clear()]);
    same(await peer("KEYS", "*"), ["other"], "the remaining keys");
  },
);
