// The verdicts of the memory checker. Sizes are in megabytes: the floor is about 48, and the slack about 4.8.
import assert from "node:assert/strict";
import { test } from "node:test";
import { MB, range } from "../memory/support/values.mjs";
import { MemoryRules, NO_COST } from "./memory-rules.mjs";
import { Request } from "./request.mjs";

const SETTINGS = { memoryLimit: 96 * MB, maxmemory: 0, policy: "allkeys-lru", store: "none", replicaLimit: null };
const MAXSTORAGE = { maxmemory: 48 * MB, maxstorage: 5000 * MB };
const BELOW_FLOOR = "eviction below the floor";

const smallKeys = (megabytes) => range(16 * megabytes, () => MB / 16);

function costOf({ isInvalid = false, ...sizes }) {
  const bytes = Object.entries(sizes).map(([name, size]) => [name, size * MB]);
  return { ...NO_COST, isInvalid, ...Object.fromEntries(bytes) };
}

function verdict(state, check) {
  let kind = "ok";
  const rules = new MemoryRules({ ...SETTINGS, ...state }, (failure) => ([kind] = failure.kind.split(":")));
  check(Object.assign(rules, state));
  return kind;
}

const floor = (data, victims, cost = {}, { isRefused, ...state } = {}) =>
  verdict(state, (rules) => rules.checkFloor("", { bytes: data * MB }, costOf(cost), victims, isRefused));

function eviction(used, evicted, cost, state) {
  const memory = { before: used * MB, after: (used - evicted) * MB };
  return verdict(state, (rules) => rules.checkEviction("", memory, costOf(cost), smallKeys(evicted)));
}

function refusal(name, used, cost, { error = "-OOM", largest = 1000, ...state } = {}) {
  const memory = { used: used * MB, baseline: 0, data: { bytes: used * MB, largest } };
  const request = new Request([[name, "key"]], "plain", []);
  return verdict(state, (rules) => rules.checkRefusal(request, memory, costOf(cost), error));
}

test("a read may take the slack, but not even its last victim may take more", () => {
  assert.equal(floor(60, smallKeys(16), { reply: 40 }), "ok");
  assert.equal(floor(60, smallKeys(19), { reply: 40 }), BELOW_FLOOR);
  assert.equal(floor(60, [19 * MB], { reply: 40 }), BELOW_FLOOR);
});

test("maxmemory and the backlog lower the floor", () => {
  assert.equal(floor(20, smallKeys(1), {}, { maxmemory: 20 * MB }), "ok");
  assert.equal(floor(20, smallKeys(3), {}, { maxmemory: 20 * MB }), BELOW_FLOOR);
  assert.equal(floor(60, smallKeys(19), {}, { backlog: 10 * MB }), "ok");
});

test("an accepted write displaces its own size and its last key, but not its copies", () => {
  const write = { request: 10, own: 10 };
  assert.equal(floor(48, [...smallKeys(14), 20 * MB], write), "ok");
  assert.equal(floor(48, smallKeys(20), write), BELOW_FLOOR);
  assert.equal(floor(48, smallKeys(10), write, { isRefused: true }), BELOW_FLOOR);
});

test("eviction that earlier writes have made due may overshoot by its last key", () => {
  assert.equal(floor(49, [30 * MB], {}, { maxmemory: 48 * MB }), "ok");
  assert.equal(floor(47, [30 * MB], {}, { maxmemory: 48 * MB }), BELOW_FLOOR);
  assert.equal(floor(94, [60 * MB], { request: 0.01, assumed: 0.01 }), "ok");
  assert.equal(floor(94, [60 * MB], { request: 1, assumed: 1 }), BELOW_FLOOR);
});

test("above the floor, a request takes only what it lacks", () => {
  assert.equal(eviction(88, 8, { reply: 2 }), "ok");
  assert.equal(eviction(88, 14, { reply: 2 }), "excessive eviction");
  assert.equal(eviction(60, 1, { reply: 2 }), "needless eviction");
  assert.notEqual(eviction(88, 8, { reply: 2 }, { policy: "noeviction" }), "ok");
});

test("an invalid write lacks only its request", () => {
  const invalid = { request: 14, received: 14, assumed: 14, isInvalid: true };
  assert.equal(eviction(88, 14, invalid), "ok");
  assert.equal(eviction(88, 28, invalid), "excessive eviction for a refused request");
  assert.equal(eviction(60, 1, invalid), "needless eviction for a refused request");
});

test("OOM is wrong if the need fits in the working space", () => {
  assert.equal(refusal("GET", 20, { reply: 8 }), "OOM with enough free memory");
  assert.equal(refusal("GET", 88, { reply: 8 }), "OOM although the floor leaves room");
  assert.equal(refusal("GET", 88, { reply: 11 }), "ok");
  assert.equal(refusal("SET", 88, { request: 11, own: 11 }), "OOM although the floor leaves room");
  for (const state of [{ waitingLog: 20 * MB }, { largest: 40 * MB }, { policy: "volatile-lru" }])
    assert.equal(refusal("GET", 88, { reply: 8 }, state), "ok");
});

test("a value that cannot move out is refused near maxmemory, instead of evicting", () => {
  const state = { ...MAXSTORAGE, error: "-OOM value too large to move to storage: 'maxmemory'" };
  const growth = (size) => ({ own: 1, named: size, grown: size + 1 });
  assert.equal(refusal("RPUSH", 44, growth(44), state), "ok");
  assert.equal(refusal("RPUSH", 35, growth(35), state), "OOM for a value that fits or can move out");
  assert.equal(refusal("RPUSH", 44, growth(10), state), "OOM for a value that fits or can move out");
  assert.equal(floor(48, [47 * MB], growth(47), MAXSTORAGE), BELOW_FLOOR);
});

function isolation(name, cost = {}, { pinned = 0, ...state } = {}) {
  const request = new Request([[name, "key"]], "plain", []);
  return verdict({ ...MAXSTORAGE, policy: "noeviction", ...state }, (rules) => {
    if (rules.mustSpare(94 * MB, request)) rules.checkIsolation(request, pinned * MB, costOf(cost), "-OOM");
  });
}

test("oversized values that fill the memory justify no OOM for other keys", () => {
  for (const name of ["SET", "GET", "LPOP"]) assert.equal(isolation(name), "other keys cause OOM");
  assert.equal(isolation("LPOP", { named: 20 }), "other keys cause OOM");
});

test("a command may be refused for its own size, in a full store, or beside other data that stays in memory", () => {
  assert.equal(isolation("RPUSH", { named: 20 }), "ok");
  assert.equal(isolation("LPOP", { named: 40 }), "ok");
  assert.equal(isolation("LPOP", { named: 20, reply: 20 }), "ok");
  assert.equal(isolation("SETBIT", { result: 20 }), "ok");
  for (const state of [{ maxstorage: 0 }, { maxstorage: 50 * MB }, { isDiskFull: true }, { pinned: 60 }])
    assert.equal(isolation("SET", {}, state), "ok");
});
