// Drizzle's query cache in front of SQLite: hits, and invalidation by a write and by a tag.
import assert from "node:assert/strict";
import { DatabaseSync } from "node:sqlite";
import { upstashCache } from "drizzle-orm/cache/upstash";
import { sqliteTable, text } from "drizzle-orm/sqlite-core";
import { drizzle } from "drizzle-orm/sqlite-proxy";
import { rest } from "./server.mjs";

const sqlite = new DatabaseSync(":memory:");
sqlite.exec("CREATE TABLE users (name TEXT); INSERT INTO users VALUES ('Ada')");
const users = sqliteTable("users", { name: text() });
const query = async (sql, params) => ({
  rows: sqlite
    .prepare(sql)
    .all(...params)
    .map(Object.values),
});
const db = drizzle(query, { cache: upstashCache({ ...rest, config: { ex: 3600 } }) });

const read = async (options) => (await db.select().from(users).$withCache(options))[0].name;
const readBoth = async () => [await read(), await read({ tag: "names" })];

assert.deepEqual(await readBoth(), ["Ada", "Ada"]);
sqlite.exec("UPDATE users SET name = 'Bob'");
assert.deepEqual(await readBoth(), ["Ada", "Ada"]);
await db.$cache.invalidate({ tags: "names" });
assert.deepEqual(await readBoth(), ["Ada", "Bob"]);
await db.update(users).set({ name: "Eve" });
assert.deepEqual(await readBoth(), ["Eve", "Eve"]);
