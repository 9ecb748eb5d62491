// redis-om stores entities as JSON and as hashes. Its search needs FT.* commands.
import assert from "node:assert/strict";
import { createClient } from "redis";
import { Repository, Schema } from "redis-om";
import { url } from "./server.mjs";

const client = await createClient({ url }).connect();
const fields = { name: { type: "string" }, price: { type: "number" }, tags: { type: "string[]" } };
const tea = { name: "tea", price: 2.5, tags: ["hot", "green"] };

for (const dataStructure of ["JSON", "HASH"]) {
  const products = new Repository(new Schema(dataStructure, fields, { dataStructure }), client);
  const fieldsOf = async (id) => Object.fromEntries(Object.entries(await products.fetch(id)));
  for (const id of ["1", "2"]) await products.save(id, tea);
  await products.remove("2");
  assert.deepEqual([await fieldsOf("1"), (await fieldsOf("2")).name], [tea, undefined]);
  await assert.rejects(products.createIndex(), /unknown command 'FT\./);
  await assert.rejects(products.search().where("name").equals("tea").return.all(), /unknown command 'FT\.SEARCH'/);
}
await client.quit();
