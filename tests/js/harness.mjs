// The test harness that runs everywhere: in Node, Deno, workerd and Chromium. Nothing here knows a runtime.
//
// A suite is a module of suite/ whose default export registers its tests:
//
//   export default (test) => {
//     test("what holds", async (t) => { const db = await t.open(); t.equal(db.ping(), "PONG"); });
//   };
//
// `t` has the checks below; `open(options)`, whose databases are closed after the test; `cachelet`, the package's
// exports; and `runtime`, one of node, deno, workerd, chromium.
import isSame from "deep-eql";
import { sleep, TimeoutError, until } from "../support/wait.mjs";

/** Thrown by what a test uses, where that cannot be had. */
export class Skipped extends Error {}
class Failed extends Error {}

/** A test that takes longer, in milliseconds, hangs: unless it names another limit as its third argument. Machines differ by a factor of ten. */
const LIMIT = 90_000;

/** Runs all tests one after the other; what came of them, with the failures as text. */
export async function run(suites, cachelet, runtime) {
  const counts = { passed: 0, failed: 0, skipped: 0, failures: [], skips: [] };
  for (const [suite, register] of Object.entries(suites)) {
    const tests = [];
    register((name, body, limit = LIMIT) => tests.push({ name, body, limit }));
    for (const { name, body, limit } of tests) {
      const opened = [];
      const steps = new Set();
      const t = {
        ...checks,
        cachelet,
        runtime,
        async open(options) {
          const db = await cachelet.open(options);
          opened.push(db);
          return db;
        },
        /** Waits for a promise. If the test times out meanwhile, the failure includes `label`, a string or a function that returns one. */
        step(label, promise) {
          steps.add(label);
          return promise.finally(() => steps.delete(label));
        },
      };
      let timer;
      try {
        const late = new Promise((_, reject) => {
          const pending = () => [...steps].map((label) => `; waiting for ${typeof label === "function" ? label() : label}`).join("");
          timer = setTimeout(() => reject(new Failed(`not done after ${limit / 1000} s${pending()}`)), limit);
        });
        await Promise.race([body(t), late]);
        counts.passed++;
      } catch (error) {
        if (error instanceof Skipped) {
          counts.skipped++;
          counts.skips.push(`${suite}: ${name} # ${error.message}`);
        } else {
          counts.failed++;
          // Some browsers' stacks do not say what happened.
          const stack = String(error?.stack ?? "");
          const told = stack.includes(error?.message) ? stack : `${error}\n${stack}`;
          // A lost engine's cause says in which function it trapped.
          const cause = error?.cause?.stack?.split("\n", 3).map((line) => `cause: ${line}`) ?? [];
          counts.failures.push([`${suite}: ${name}`, ...told.split("\n", 8), ...cause].join("\n  "));
        }
      } finally {
        clearTimeout(timer);
        for (const db of opened) db.close();
      }
    }
  }
  return counts;
}

/** What a run came to, as the gate reads it. */
export function summary({ passed, failed, skipped, failures, skips = [] }) {
  return [...skips.map((skip) => `SKIP ${skip}`), ...failures.map((failure) => `FAIL ${failure}`), `${passed} passed, ${failed} failed, ${skipped} skipped`].join("\n");
}

const checks = {
  skip(why) {
    throw new Skipped(why);
  },
  ok(value, why = "is not so") {
    if (!value) throw new Failed(why);
  },
  /** Equal values, however nested; prototypes do not count. */
  equal(actual, expected, why = "") {
    if (!isSame(actual, expected)) throw new Failed(`${why ? `${why}: ` : ""}got ${show(actual)}, expected ${show(expected)}`);
  },
  /** It throws an error with these properties; the error. */
  throws(body, expected) {
    let result;
    try {
      result = body();
    } catch (error) {
      fits(error, expected);
      return error;
    }
    throw new Failed(`answered ${show(result)}, expected an error with ${show(expected)}`);
  },
  /** The promise is rejected with such an error; the error. */
  async rejects(promise, expected) {
    let result;
    try {
      result = await promise;
    } catch (error) {
      fits(error, expected);
      return error;
    }
    throw new Failed(`answered ${show(result)}, expected an error with ${show(expected)}`);
  },
  /** Waits until something holds. */
  async until(holds, why = "it did not come to hold") {
    await until(holds, { intervalMs: 10 }).catch((error) => {
      throw error instanceof TimeoutError ? new Failed(why) : error;
    });
  },
  pause: sleep,
};

function fits(error, expected = {}) {
  for (const [name, value] of Object.entries(expected)) {
    const actual = error?.[name];
    const is = value instanceof RegExp ? value.test(String(actual)) : isSame(actual, value);
    if (!is) throw new Failed(`an error with ${name} ${show(actual)}, expected ${value instanceof RegExp ? value : show(value)}: ${error?.stack ?? error}`);
  }
}

function show(value) {
  if (value instanceof Error) return `${value.name}: ${value.message}`;
  const text = JSON.stringify(value, (_, one) => {
    if (typeof one === "bigint") return `${one}n`;
    if (one instanceof Map || one instanceof Set) return { [one.constructor.name]: [...one] };
    if (one instanceof Error) return `${one.name}: ${one.message}`;
    if (one instanceof Uint8Array) return `bytes ${[...one.subarray(0, 32)].join(" ")}`;
    return one === undefined ? "undefined" : one;
  });
  return text && text.length > 400 ? `${text.slice(0, 400)}…` : text;
}
