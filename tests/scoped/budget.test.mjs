// The memory budget of a Durable Object's scoped connections, compared with workerd's heap.
import assert from "node:assert/strict";
import { test } from "node:test";
import { open } from "cachelet";
import { MemoryAccount, shareIsolateMemory } from "../../dist/http/isolate-memory.js";
import { ScopedHub } from "../../dist/http/scoped/hub.js";
import { encodeCommands } from "../../dist/resp/codec.js";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";
import { hostAt, rawSocket, SECRET, tokenFor } from "./hosts.mjs";

const MB = 1 << 20;
const REFUSAL = "LIMIT the scoped connections of this database have used";

const WORKER = `
import unsafe from "workerd:unsafe";
import { CacheletObject } from "cachelet/durable-object";

export class Cache extends CacheletObject {}

export default {
  async fetch(request, env) {
    const { pathname } = new URL(request.url);
    if (pathname === "/memory") return Response.json(production.liveBytes());
    if (pathname === "/hibernate") return new Response(await unsafe.evictAllDurableObjects());
    return env.CACHE.getByName("main").fetch(request);
  },
};
`;

const range = (length) => Array.from({ length }, (_, at) => at);
const follows = (user, count) => range(count).map((at) => ["FOLLOW", `{${user}}:item:${at}`, "GET"]);

test("pages get LIMIT before they hold 24 MB, also after hibernation", async (t) => {
  const options = {
    durableObjects: { CACHE: { className: "Cache", scriptName: "object" } },
    compatibilityFlags: ["unsafe_module"],
    bindings: { CACHELET_TOKEN: SECRET },
  };
  // The Worker that forwards the sockets has its own isolate, so that only the object is measured.
  const workers = [
    { ...options, name: "front" },
    { ...options, name: "object", routes: ["http://object/*"] },
  ];
  const worker = startWorker(await bundleWorker(WORKER), { production: {}, workers });
  t.after(() => worker.dispose());
  const host = hostAt(Number((await worker.ready).port));
  const ask = async (path) => (await worker.dispatchFetch(`http://object/${path}`)).text();
  const pages = [];
  /** Returns whether the page got all its keys. */
  async function addPage() {
    const user = `user${pages.length}`;
    const page = rawSocket(t, host);
    const sees = (text) => until(() => page.text.includes(text) || page.isClosed, { intervalMs: 1 });
    pages.push(page);
    page.send(["TOKEN", await tokenFor(user)]);
    await sees("ready");
    if (!page.isClosed) page.send(...follows(user, 100), ["PING", "done"]);
    await sees("done");
    return !page.text.includes(REFUSAL);
  }

  await host.call("PING");
  const empty = await ask("memory");
  while (await addPage()) assert.ok(pages.length < 5_000);
  const used = ((await ask("memory")) - empty) / MB;
  t.diagnostic(`${pages.length - 1} pages hold ${used.toFixed(1)} MB`);
  // An eighth of the budget is reserved for backlogs.
  assert.ok(used > 12 && used < 21, `${used} MB`);

  const admitted = pages.slice(0, -1);
  await ask("hibernate");
  assert.equal(await addPage(), false);
  await host.call("SET", "{user0}:item:0", "still followed");
  await pages[0].sees("still followed");
  assert.ok(admitted.every((page) => !page.isClosed));

  for (const page of pages.slice(0, 2)) {
    page.write(Buffer.from("*x\r\n"));
    await page.closes();
  }
  assert.equal(await addPage(), true);
});

async function openHub(t, maxBytes, account) {
  const db = await open();
  t.after(() => db.close());
  const revocations = { revokedUntil: () => 0 };
  return { db, hub: new ScopedHub({ instance: db.instance, secret: () => SECRET, revocations, maxBytes, account }) };
}

function newPage() {
  const page = {
    text: "",
    write: (bytes) => Boolean((page.text += Buffer.from(bytes))),
    save: (state) => (page.saved = state),
    close: () => (page.isClosed = true),
  };
  return page;
}

async function signIn(hub, user, ...commands) {
  const page = newPage();
  page.connection = hub.connect(page);
  page.send = (list) => page.connection.receive(encodeCommands(list));
  page.send([["TOKEN", await tokenFor(user)]]);
  await until(() => page.text, { intervalMs: 1 });
  page.send(commands);
  return page;
}

test("a backlog beyond the budget closes its page, and closing returns every byte", async (t) => {
  const { db, hub } = await openHub(t, 80_000);
  const idle = await signIn(hub, "idle", ...follows("idle", 10), ["UNFOLLOW", "{idle}:item:0"], ["UNFOLLOW", "none"]);
  const subscriber = await signIn(hub, "a", ["SUBSCRIBE", "{a}:news"]);
  for (const _ of range(30)) await db.publish("{a}:news", "x".repeat(50_000));
  db.set("{b}:big", "x".repeat(600_000));
  const reader = await signIn(hub, "b", ...range(1_000).map(() => ["GET", "{b}:big"]));
  for (const page of [subscriber, reader]) assert.ok(page.isClosed && page.text.includes(REFUSAL));
  assert.ok(!idle.isClosed);

  idle.connection.close();
  assert.deepEqual([hub.budget.fits(70_000), hub.budget.fits(70_001)], [true, false]);
  hub.budget.addWaiting(80_000);
  assert.ok(!hub.budget.isExceeded);
});

test("waking with a smaller budget closes the pages that no longer fit", async (t) => {
  const { saved } = await signIn((await openHub(t, MB)).hub, "a", ...follows("a", 100));
  const { hub } = await openHub(t, 60_000);
  const [first, second] = [newPage(), newPage()];
  assert.ok(hub.restore(first, saved));
  assert.equal(hub.restore(second, saved), undefined);
  assert.ok(second.isClosed && second.text.includes(REFUSAL));
});

test("the pages of an object get what the other objects of its isolate leave", async (t) => {
  const accounts = range(3).map(() => Object.assign(new MemoryAccount(), { memoryLimit: 32 * MB }));
  const budgets = [];
  for (const [at, account] of accounts.entries()) {
    const { db, hub } = await openHub(t, undefined, account);
    shareIsolateMemory(`object ${at}`, db.instance, account);
    budgets.push(hub.budget);
  }
  const [first, second, third] = budgets;
  for (const budget of [first, second]) {
    assert.ok(budget.fits(50 * MB));
    budget.addLasting(50 * MB);
  }
  assert.deepEqual([third.fits(10 * MB), third.fits(20 * MB)], [true, false]);
  first.addLasting(-50 * MB);
  assert.ok(third.fits(50 * MB));
});
