// One page of tests/soak/tabs.test.mjs. Its workers send commands, and record each call and its result for tabs-history.mjs.
import { openShared } from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";

const WRITERS = 100;
const READERS = 8;
const READS_PER_BURST = 20;
const COUNTERS = 16;
const REGISTERS = 16;
const LISTS = 64;
const FILLER_KEYS = 20_000;

const filler = (index) => `secret ${index} `.padEnd(100, "x");
const pick = (count) => Math.floor(Math.random() * count);

/** Identifies this document. A tab gets a new one when it navigates, unless the back/forward cache restores it. */
const id = crypto.randomUUID().slice(0, 8);

let db;
let options;
let working = [];
let isStopped = false;
/** Set after the page's last report, until the back/forward cache restores it. */
let away;
let departures = 0;
/** How often `onCleared` has run. */
let generation = 0;
/** A logical clock, which orders the calls and results of this page exactly. */
let ticks = 0;
let finished = [];
let events = [];
const inFlight = new Set();

const note = (what) => events.push({ page: id, at: Date.now(), what });

/** Returns everything since the last report. Operations in flight are reported again when they finish. */
function report() {
  const json = JSON.stringify({ operations: [...finished, ...inFlight], events });
  [finished, events] = [[], []];
  return json;
}

/** Runs a request, and records one operation for each `[key, name, value]`. `send` resolves to their outputs. */
async function recordAll(calls, send) {
  // Nothing may be sent after the last report of a page.
  if (away) await away.promise;
  const common = { page: id, generation, start: Date.now() };
  const operations = calls.map(([key, name, value]) => ({ ...common, key, name, value, startTick: ++ticks }));
  const departuresBefore = departures;
  for (const operation of operations) inFlight.add(operation);
  let outputs, error;
  try {
    outputs = await send();
  } catch (thrown) {
    error = String(thrown);
  }
  const result = { end: Date.now(), endTick: ++ticks, error, wasLeft: departures > departuresBefore || undefined };
  for (const [index, operation] of operations.entries()) {
    inFlight.delete(operation);
    finished.push(Object.assign(operation, result, { output: outputs?.[index] }));
  }
}

const record = (key, name, send, value) => recordAll([[key, name, value]], async () => [await send()]);

/** Values are unique, and those from before the clearing can be recognized in the store. */
const newValue = () => `${generation === 0 ? "secret" : "public"} ${id} ${++ticks}`;

/** Planted faults, which show that the check detects them. */
const PLANTED = {
  "doubled-incr": {
    incr: (key) => (pick(200) === 0 ? db.incr(key).then(() => db.incr(key)) : db.incr(key)),
  },
  // A cache that misses the writes of other tabs for 200 ms.
  "stale-read": {
    replies: new Map(),
    async get(key) {
      if (options.isWriter) return db.get(key);
      if (!(this.replies.get(key)?.expiresAt > Date.now()))
        this.replies.set(key, { reply: await db.get(key), expiresAt: Date.now() + 200 });
      return this.replies.get(key).reply;
    },
  },
};
const clientFor = (method) => (PLANTED[options.planted]?.[method] ? PLANTED[options.planted] : db);

const counter = () => `counter:${pick(COUNTERS)}`;
const register = () => `register:${pick(REGISTERS)}`;
const list = () => `list:${pick(LISTS)}`;

const incr = (key, client = db) => record(key, "incr", () => client.incr(key));
const readCounter = (key) => record(key, "get", async () => Number(await clientFor("get").get(key)));
const readRegister = (key) => record(key, "get", () => db.get(key));
const readList = (key) => record(key, "get", () => db.lrange(key, 0, -1));
const swap = (key, value = newValue()) => record(key, "swap", () => db.call("SET", key, value, "GET"), value);
const push = (key, value = newValue()) => record(key, "push", () => db.rpush(key, value), value);
const pop = (key) => record(key, "pop", () => db.lpop(key));
const blockingPop = (key) => record(key, "pop", async () => (await db.blpop(key, 0.02))?.[1] ?? null);
const transaction = (key) => record(key, "incrTwice", () => db.multi().incr(key).incr(key).exec());

/** A pipeline is not atomic, so each command is an operation of its own. */
function pipeline(first, second, value = newValue()) {
  const calls = [
    [first, "incr"],
    [second, "swap", value],
  ];
  return recordAll(calls, () => db.pipeline().incr(first).getset(second, value).exec());
}

/** The filler makes the store large enough for early reads. All its keys count as one object. */
const readFiller = (index = pick(FILLER_KEYS)) =>
  record("filler", "get", async () => {
    const value = await db.get(`filler:${index}`);
    return value === filler(index) ? "intact" : value;
  });

/** Each worker also has a counter of its own, where no other page's unknown outcome can hide a doubled INCR. */
const WRITER_STEPS = [
  () => incr(counter(), clientFor("incr")),
  () => incr(counter(), clientFor("incr")),
  (own) => incr(own),
  (own) => incr(own),
  () => readCounter(counter()),
  () => readCounter(counter()),
  () => transaction(counter()),
  () => pipeline(counter(), register()),
  () => swap(register()),
  () => readRegister(register()),
  () => push(list()),
  () => pop(list()),
  () => (pick(3) === 0 ? blockingPop(list()) : readFiller()),
];

/** Every write revokes the leases of the read caches, so all tabs stop writing at the same time now and then. */
const isQuiet = () => Date.now() % 2000 < 300;

/** Repeated reads use the read cache. */
async function readBurst(own) {
  const [read, key] = pick(2) === 0 ? [readCounter, counter()] : [readRegister, register()];
  for (let count = 0; count < READS_PER_BURST; count++) await read(key);
  // The leader reads so quickly that it would do most of the commands, unless it waits for a write.
  await (db.isLeader && !isQuiet() ? incr(own) : readFiller());
}

async function work(own) {
  const isDone = () => isStopped || (generation > 0 && options.stopsWhenCleared);
  for (let steps = 0; !isDone(); steps++) {
    if (!options.isWriter) await readBurst(own);
    else if (isQuiet()) await readCounter(counter());
    else await WRITER_STEPS[pick(WRITER_STEPS.length)](own);
    // A command may resolve or reject without leaving the microtask queue.
    if (isQuiet() || steps % 20 === 0) await scheduler.postTask(() => {});
  }
}

// A page that is left sends its last report to the others. A beacon is too small for it, and Firefox can lose what a
// closing tab writes to localStorage.
const lastReports = new Map();
let channel;
function openChannel() {
  channel = new BroadcastChannel("last reports");
  channel.addEventListener("message", ({ data }) => lastReports.set(...data));
}
openChannel();

// These listeners run before Cachelet's.
addEventListener("pagehide", ({ persisted }) => {
  if (working.length === 0 || isStopped || away) return;
  if (options.isWriter) void incr(counter());
  note(`pagehide, persisted: ${persisted}, leader: ${db.isLeader}`);
  departures++;
  away = Promise.withResolvers();
  // oxlint-disable-next-line unicorn/require-post-message-target-origin
  channel.postMessage([`${id} ${departures}`, report()]);
  // A message would evict this page from the back/forward cache.
  channel.close();
});
addEventListener("pageshow", ({ persisted }) => {
  if (!persisted) return;
  note("restored");
  openChannel();
  away?.resolve();
  away = undefined;
});
addEventListener("error", ({ message }) => note(`uncaught ${message}`));
addEventListener("unhandledrejection", ({ reason }) => note(`uncaught ${reason}`));

window.soak = {
  id,
  report,
  lastReports,
  nextLastReport: () => `${id} ${departures + 1}`,
  async join(given) {
    options = given;
    if (options.isDeaf) document.addEventListener("freeze", (event) => event.stopImmediatePropagation(), true);
    const storage = indexedDB(options.name, { durability: "relaxed" });
    db = await openShared(options.name, { storage, onCleared: () => (generation++, void note("cleared")) });
    note(`joined ${JSON.stringify(options)}`);
  },
  fill: () =>
    Promise.all(Array.from({ length: FILLER_KEYS }, (_, n) => db.set(`filler:${n}`, filler(n)))).then(() => {}),
  start() {
    working = Array.from({ length: options.isWriter ? WRITERS : READERS }, (_, n) => work(`counter:${id}:${n}`));
  },
  async stop() {
    isStopped = true;
    await Promise.all(working);
  },
  /** Reads every shared key, so that a lost or repeated write shows even if it was the last one. */
  async readAll() {
    for (let n = 0; n < COUNTERS; n++) await readCounter(`counter:${n}`);
    for (let n = 0; n < REGISTERS; n++) await readRegister(`register:${n}`);
    for (let n = 0; n < LISTS; n++) await readList(`list:${n}`);
  },
  block(ms) {
    for (const end = performance.now() + ms; performance.now() < end;);
  },
  /** Starts no more commands, and returns the last report. */
  finalReport() {
    note(`last report, leader: ${db.isLeader}`);
    away = Promise.withResolvers();
    return report();
  },
  /** Sends the last report, and blocks with its commands in flight. The server kills the process instead of replying. */
  awaitCrash() {
    const request = new XMLHttpRequest();
    request.open("POST", "/crash", false);
    request.send(window.soak.finalReport());
  },
  state: () => ({ id, isLeader: db?.isLeader, generation, hidden: document.hidden, inFlight: [...inFlight] }),
  isLeader: () => db.isLeader,
  isCleared: () => generation > 0,
  increment: () => db.incr("after the clearing"),
  wipe: () => db.wipe(),
  keys: () => db.keys("*"),
  async storedText() {
    const result = (request) => new Promise((done) => request.addEventListener("success", () => done(request.result)));
    const connection = await result(window.indexedDB.open(`cachelet:${options.name}`));
    const objects = await result(connection.transaction("objects").objectStore("objects").getAll());
    connection.close();
    return objects.map((object) => (object instanceof Uint8Array ? new TextDecoder().decode(object) : "")).join("");
  },
};
