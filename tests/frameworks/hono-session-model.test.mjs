// Compares the session middleware with a model, for seeded sequences of requests and for seeded interleavings of the
// round trips of two and three requests. Responses reach the browser in the order in which they are completed.
import assert from "node:assert/strict";
import { after, mock, test } from "node:test";
import { open } from "cachelet";
import { session } from "cachelet/hono";
import { Hono } from "hono";
import { Chance } from "../js/oracle/generate.mjs";
import { runsAllCases } from "../memory/support/selection.mjs";
import { send } from "./hono-requests.mjs";

const SEEDS = Number(process.env.CACHELET_SEEDS ?? (runsAllCases ? 30_000 : 1000));
const NAMES = ["user", "cart", "a", "b", "c"];

const db = await open();
const client = db.asyncClient();
after(() => db.close());
mock.method(console, "warn", () => {});

/** Each handler gets a name that no overlapping request has. */
const HANDLERS = {
  ignore: () => {},
  read: (s) => s.get("user"),
  "read the ID": (s) => (s.get("user"), s.id),
  set: (s, name) => s.set(name, 1),
  push: (s, name) => s.get("cart")?.push(name),
  delete: (s) => s.delete("cart"),
  rotate: (s) => (s.get("user"), s.regenerate()),
  "sign in": (s, name) => (s.destroy(), s.set("user", name)),
  "sign in after a read": (s, name) => (s.get("cart"), s.destroy(), s.set("user", name)),
  "sign in a guest": (s, name) => (s.regenerate(), s.set("user", name)),
  "sign out": (s) => s.destroy(),
};
const KINDS = Object.keys(HANDLERS);

/** The model of a session without overlapping requests. */
function modelOf(values) {
  return {
    get: (name) => values[name],
    set: (name, value) => (values[name] = value),
    delete: (name) => delete values[name],
    regenerate() {},
    destroy: () => NAMES.forEach((name) => delete values[name]),
  };
}

/** A client whose round trips each wait for `turn()`. */
function paced(turn) {
  const pace = (target) =>
    new Proxy(target, {
      get(_, name, proxy) {
        const member = target[name];
        if (typeof member !== "function") return member;
        const isChain = target !== client;
        if (isChain ? name === "exec" : ["del", "pexpire", "call"].includes(name))
          return (...args) => turn().then(() => member.apply(target, args));
        return (...args) => {
          const result = member.apply(target, args);
          if (name === "pipeline" || name === "multi") return pace(result);
          return result === target ? proxy : result;
        };
      },
    });
  return pace(client);
}

async function request(ids, handler, turn = async () => {}) {
  let result;
  const app = new Hono()
    .use(session(paced(turn), { timeout: 0 }))
    .get("/", async (c) => (await turn(), (result = handler(c.var.session)), c.text("done")))
    .onError((error) => Promise.reject(error));
  const { cookie } = await send(app, "/", { cookie: ids.map((id) => `session=${id}`).join("; ") });
  return { result, id: cookie?.split("=")[1] };
}

async function valuesOf(ids) {
  const { result } = await request(ids, (s) => NAMES.map((name) => [name, s.get(name)]));
  return Object.fromEntries(result.filter(([, value]) => value !== undefined));
}

const create = async (values) =>
  (await request([], (s) => Object.entries(values).forEach((pair) => s.set(...pair)))).id;

/** A browser's cookies. Responses replace the `current` one, and never the `other`, which has another domain. */
class Browser {
  current;
  other;
  issued = [];

  constructor(chance) {
    this.isOtherFirst = chance.percent(50);
  }

  get ids() {
    return (this.isOtherFirst ? [this.other, this.current] : [this.current, this.other]).filter(Boolean);
  }

  async visit(handler, turn) {
    const { id } = await request(this.ids, handler, turn);
    if (id !== undefined) this.current = id;
    if (id) this.issued.push(id);
  }
}

/** Returns a browser with a random history, and the values that it sees. */
async function arrive(chance) {
  db.flushall();
  const browser = new Browser(chance);
  const stored = chance.percent(50) ? { user: "old", cart: [] } : { cart: [] };
  const live = [];
  for (const slot of ["current", "other"]) {
    const state = chance.pick(slot === "current" ? ["live", "live", "dead", "none"] : ["live", "dead", "none", "none"]);
    if (state === "dead") browser[slot] = crypto.randomUUID();
    if (state === "live") live.push((browser[slot] = await create(stored)));
  }
  // Some requests then renew the cookie.
  if (chance.percent(30)) for (const id of live) db.expire(`hono:session:${id}`, 100);
  return { browser, values: live.length === 1 ? stored : {}, isAmbiguous: live.length > 1 };
}

/** Runs requests that all leave the browser at once, taking their steps in a random order. */
async function overlap(chance, browser, kinds) {
  const waiting = [];
  let running = kinds.length;
  const visits = kinds.map((kind, at) => {
    const turn = () => new Promise((resume) => waiting.push({ at, resume }));
    return browser.visit((s) => HANDLERS[kind](s, "abc"[at]), turn).finally(() => running--);
  });
  const done = Promise.all(visits);
  // A request that keeps its turn lets another start late, or stall for long.
  const persistence = chance.pick([0, 50, 90]);
  for (let last; await new Promise(setImmediate).then(() => running > 0);) {
    const own = chance.percent(persistence) ? waiting.filter(({ at }) => at === last) : [];
    const step = chance.pick(own.length > 0 ? own : waiting);
    if (!step) continue;
    waiting.splice(waiting.indexOf(step), 1);
    last = step.at;
    step.resume();
  }
  await done;
}

/** The users that the model allows after overlapping requests. */
function allowedUsers(kinds, before, { hadCookie, isAmbiguous }) {
  const signIns = kinds.flatMap((kind, at) => (kind.startsWith("sign in") ? ["abc"[at]] : []));
  if (kinds.includes("sign out")) return [...signIns, undefined];
  if (signIns.length === 0) return [before.user];
  const startsSession = kinds.includes("set") || kinds.includes("read the ID");
  // Nothing connects the requests of a browser without a cookie.
  const isUnconnected = !hadCookie && startsSession;
  // While a write ends two live sessions, a sign-in can read from the second, and so loses it as to a sign-out.
  const mayReadEnded = isAmbiguous && startsSession && kinds.includes("sign in after a read");
  return isUnconnected || mayReadEnded ? [...signIns, undefined] : signIns;
}

test("requests in sequence behave like the model", async () => {
  for (let seed = 1; seed <= SEEDS / 5; seed++) {
    const chance = new Chance(seed);
    const { browser, values } = await arrive(chance);
    const kinds = [];
    for (let step = 0; step < 6; step++) {
      const [kind, name] = [chance.pick(KINDS), chance.pick(["a", "b", "c"])];
      kinds.push(kind);
      await browser.visit((s) => HANDLERS[kind](s, name));
      HANDLERS[kind](modelOf(values), name);
      assert.deepEqual(await valuesOf(browser.ids), values, `seed ${seed}: ${kinds}`);
    }
  }
});

for (const count of [2, 3]) {
  test(`${count} overlapping requests have an outcome that the model allows`, async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      const chance = new Chance(seed);
      const { browser, values: before, isAmbiguous } = await arrive(chance);
      const presented = browser.ids;
      const kinds = Array.from({ length: count }, () => chance.pick(KINDS));
      await overlap(chance, browser, kinds);
      const values = await valuesOf(browser.ids);
      const check = (isTrue, what) => assert.ok(isTrue, `seed ${seed}, ${kinds}: ${what}. ${JSON.stringify(values)}`);

      check(
        allowedUsers(kinds, before, { hadCookie: presented.length > 0, isAmbiguous }).includes(values.user),
        "the user is allowed",
      );
      const isSigning = kinds.some((kind) => kind.startsWith("sign"));
      for (const id of isSigning ? presented : [])
        check(Object.keys(await valuesOf([id])).length === 0, "an old cookie has no session");
      const isDestroying = kinds.some((kind) => kind.startsWith("sign") && kind !== "sign in a guest");
      for (const id of isDestroying ? browser.issued : []) {
        const { user, cart } = await valuesOf([id]);
        check(user !== "old" && !cart, "no cookie has the destroyed values");
      }
      if (before.cart && !isSigning && !kinds.includes("rotate"))
        for (const [at, kind] of kinds.entries()) check(kind !== "set" || values["abc"[at]], "no write is lost");
      for (const key of db.keys("*")) check(db.ttl(key) > 0, "every key expires");
    }
  });
}
