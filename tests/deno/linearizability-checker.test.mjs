// @ts-check
// Tests the linearizability checker and the model that linearizable.test.mjs relies on.
import assert from "node:assert/strict";
import { test } from "node:test";
import { findViolation } from "./checker.mjs";
import { MODEL } from "./operations.mjs";
import { chances } from "../soak/operations.mjs";

/** @typedef {import("./checker.mjs").Operation} Operation */

/** Parses operations such as `1-4 set(a) "OK"`: start, end, name, input and output. The end `?` means no reply. */
const parse = (/** @type {string} */ text) =>
  text.split("; ").map((operation) => {
    const [, start, end, name, input, output] = /^(\d+)-(\d+|\?) (\w+)\((\w*)\) ?(.*)$/.exec(operation) ?? [];
    const result = end === "?" ? { end: Infinity } : { end: Number(end), output: JSON.parse(output) };
    return { name, input, start: Number(start), ...result };
  });

const VALID = {
  "a read that overlaps a write and misses it": '1-4 set(a) "OK"; 2-3 get() null',
  "writes that take effect in reverse order": '1-4 set(a) "OK"; 2-3 set(b) "OK"; 5-6 get() "a"',
  "an unacknowledged write that never happens": "1-? incr(); 2-3 incr() 1",
  "an unacknowledged write that happens late": "1-? incr(); 2-3 incr() 1; 4-5 incr() 3",
  "an aborted transaction": "1-2 watch() null; 3-4 readCount() 0",
  "a lease that expires": '1-2 acquireLease(a) "OK"; 3-4 readLease() "a"; 5-6 acquireLease(b) "OK"',
};

const INVALID = {
  "a stale read": '1-2 set(a) "OK"; 3-4 get() null',
  "a read from the future": '1-2 get() "a"; 3-4 set(a) "OK"',
  "a value that appears and disappears during a write": '1-6 set(a) "OK"; 2-3 get() "a"; 4-5 get() null',
  "two increments with one result": "1-3 incr() 1; 2-4 incr() 1",
  "a write that is applied twice": "1-2 incr() 1; 3-4 readCount() 2",
  "an unacknowledged write that is applied twice": "1-? incr(); 2-3 readCount() 2",
  "an unacknowledged write that is undone": "1-? incr(); 2-3 readCount() 1; 4-5 readCount() 0",
  "an unacknowledged write that precedes its request": "1-2 readCount() 1; 3-? incr()",
  "two winners of SET NX": '1-3 setIfAbsent(a) "OK"; 2-4 setIfAbsent(b) "OK"',
  "an element that is popped twice": '1-2 push(a) 1; 3-5 pop() "a"; 4-6 blockingPop() "a"',
  "half of a transaction": '1-? multi(a); 2-3 readAll() ["a",1,[]]',
  "a WATCH that misses a change": "1-4 watch() 1; 2-3 incr() 1",
  "an aborted transaction that writes": "1-2 watch() null; 3-4 readCount() 1",
  "a lease that returns after it expired": '1-2 acquireLease(a) "OK"; 3-4 readLease() null; 5-6 readLease() "a"',
};

for (const [name, history] of Object.entries(VALID))
  test(`accepts ${name}`, () => assert.equal(findViolation(MODEL, parse(history)), null));

for (const [name, history] of Object.entries(INVALID))
  test(`rejects ${name}`, () => assert.notEqual(findViolation(MODEL, parse(history)), null));

/** Tries every order, straight from the definition. @type {(state: unknown, rest: Operation[]) => boolean} */
const hasValidOrder = (state, rest) =>
  rest.every(({ end }) => end === Infinity) ||
  rest.some(
    (first) =>
      rest.every(({ end }) => end >= first.start) &&
      MODEL.step(state, first).some(
        (outcome) =>
          (first.end === Infinity || outcome.output === first.output) &&
          hasValidOrder(outcome.state, rest.toSpliced(rest.indexOf(first), 1)),
      ),
  );

test("agrees with an exhaustive search on random histories", () => {
  const random = chances(1);
  const verdicts = Array.from({ length: 5000 }, () => {
    const history = Array.from({ length: 2 + random(5) }, () => {
      const [name, start] = [["incr", "readCount", "watch"][random(3)], random(12)];
      return { name, start, end: random(4) ? start + 1 + random(8) : Infinity, output: random(2 + (start >> 2)) };
    });
    const isValid = hasValidOrder(MODEL.initial, history);
    assert.equal(findViolation(MODEL, history) === null, isValid, JSON.stringify(history));
    return isValid;
  });
  for (const verdict of [true, false]) assert.ok(verdicts.filter((each) => each === verdict).length > 500);
});
