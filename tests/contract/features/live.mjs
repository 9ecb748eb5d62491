// The typed view of cachelet/typed, and the stores of cachelet/live.
import { createCache } from "cachelet/cache";
import { liveKey, liveWrap } from "cachelet/live";
import { typed, typedJson } from "cachelet/typed";
import { feature, oneOf, same, scenario } from "../registry.mjs";

feature("typed", { title: "Typed values", errors: ({ errorsOf }) => errorsOf("commands") });
feature("live", { title: "Live stores" });

scenario("typed", "values keep their types in every slot", async ({ client, key, disruptWrite }) => {
  const values = typed(client);
  await values.mset({ "{b}date": new Date(5), "{c}bytes": new Uint8Array([0, 255]), "{d}text": "1" });
  await values.hset("hash", { flag: false, big: 1n });
  const { error } = await disruptWrite("SET", () => values.set(key("user"), { id: 1 }));
  const [date, bytes, text, user] = await values.mget("{b}date", "{c}bytes", "{d}text", key("user"));
  const { flag, big } = await values.hgetall("hash");
  same([date.getTime(), [...bytes], text, flag, typeof big], [5, [0, 255], "1", false, "bigint"], "the values");
  oneOf(user, error ? [{ id: 1 }, undefined] : [{ id: 1 }], "the value that was written during the event");
});

scenario("typed", "JSON documents are read and updated in every slot", async ({ client, key, disruptWrite }) => {
  const json = typedJson(client);
  await json.mset(["{b}first", "{c}second", key("doc")].map((name) => ({ key: name, path: "$", value: { n: 1 } })));
  const { error } = await disruptWrite("JSON.NUMINCRBY", () => json.numincrby(key("doc"), "$.n", 1));
  same(await json.type("{b}first", "$.n"), ["integer"], "the type");
  const [b, missing, c, updated] = await json.mget(["{b}first", "{d}missing", "{c}second", key("doc")], "$.n");
  same([b, missing === undefined, c], [[1], true, [1]], "the documents");
  oneOf(updated, error ? [[1], [2]] : [[2]], "the number that was incremented during the event");
});

scenario("live", "stores show the changes of other clients, before and after the event", async (context) => {
  const { client, peer, key, disruptRead, eventually } = context;
  const keys = [key("text"), "{b}text", "{c}text"];
  const cache = createCache(client, { timeout: 60_000, tags: ["tag"], onError() {} });
  let version = "first";
  const stores = [
    ...keys.map((name) => liveKey(client, name)),
    // On a remote server, this read uses the client-side cache.
    liveKey(client, keys[0], { read: (db, name) => db.get(name) }),
    liveWrap(cache, "result", () => version),
  ];
  const subscriptions = stores.map((store) => store.subscribe(() => {}));
  const shows = (expected) =>
    eventually(`the stores show ${expected}`, () =>
      stores.every((store, at) => store.get().data === expected[at] && store.get().error === undefined),
    );
  async function change(value) {
    version = value;
    for (const name of keys) await peer("SET", name, value);
    await peer("DEL", "cache:t:tag");
    await shows(stores.map(() => value));
  }
  try {
    await shows([null, null, null, null, "first"]);
    await change("before");
    await disruptRead("STRLEN", () => client.strlen(keys[0]).catch(() => {}));
    await change("after");
    version = "flushed";
    await client.flushall();
    await shows([null, null, null, null, "flushed"]);
  } finally {
    for (const unsubscribe of subscriptions) unsubscribe();
  }
});
