// Lists of keys on a shard that also stores the keys of another.
import assert from "node:assert/strict";
import { test } from "node:test";
import { withOwnKeys } from "../../dist/cloudflare/cluster/own-keys.js";
import { initialTable } from "../../dist/cloudflare/cluster/table.js";
import { withTail } from "../../dist/http/reply-tail.js";

/** It owns the hash tag {b}, but not {a}. */
const shard = { table: initialTable(2), index: 0 };
const list = (...items) => `*${items.length}\r\n${items.map((item) => `$${item.length}\r\n${item}\r\n`).join("")}`;
const page = (...items) => `*2\r\n$2\r\n17\r\n${list(...items)}`;
const bytes = (text) => new TextEncoder().encode(text);
const filter = (args, reply) => new TextDecoder().decode(withOwnKeys(args, reply, shard));

test("KEYS and SCAN omit the keys of other shards", () => {
  assert.equal(filter(["KEYS", "*"], bytes(list("a", "{b}*\r\n", "{a}2", "b"))), list("{b}*\r\n", "b"));
  assert.equal(filter(["KEYS", "*"], bytes(list())), list());
  assert.equal(filter(["SCAN", 0], bytes(page("a"))), page());
  assert.equal(filter(["SCAN", 0, "WITHTYPE"], bytes(page("a", "set", "b", "hash"))), page("b", "hash"));
});

test("a list that is too large to filter is an error, and leaves the engine", (t) => {
  const drop = t.mock.fn();
  assert.match(filter(["KEYS", "*"], withTail(bytes("*9\r\n"), { size: 1, drop })), /^-ERR .* 8 MB .* Use SCAN/);
  assert.equal(drop.mock.callCount(), 1);
});
