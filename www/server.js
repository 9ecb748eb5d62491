// The dashboard of a server or deployment: consoles, keys, charts, history, memory, the slow log and clients.
import { html, render } from "lit-html";
import { answersText } from "../dist/resp/print.js";
import { splitLine } from "../dist/resp/split.js";
import { Console } from "./console/console.js";
import { History } from "./console/history.js";
import { textOf } from "./learn/replies.js";
import { backupFigures, backupWarning } from "./server/backups.js";
import { KeyBrowser } from "./server/browser.js";
import { charts } from "./server/charts.js";
import { failure, switcher } from "./server/controls.js";
import { Guard } from "./server/guard.js";
import { HistoryView } from "./server/history-view.js";
import { HotView } from "./server/hot-view.js";
import { clients, slow } from "./server/inspect.js";
import { CommandError, Inspector } from "./server/inspector.js";
import { LargestView } from "./server/largest-view.js";
import { Metrics } from "./server/metrics.js";
import { askToRun } from "./server/question.js";
import { SessionState } from "./server/session.js";
import { chooseTarget, isRemote, openLink } from "./server/target.js";
import { plural } from "./views/format.js";
import { listenToTabs } from "./views/tabs.js";

const $ = (id) => document.getElementById(id);
/** The time between two refreshes of the views. */
const POLL_INTERVAL_MS = 2000;
/** A pasted command waits this long for the previous reply, so that the log alternates between commands and replies. */
const REPLY_WAIT_MS = 250;
/** A command needs confirmation if its declaration, or the types of its keys, take longer to arrive. */
const LOOKUP_TIMEOUT_MS = 3000;
/** A deployment is billed for requests and subscriptions, so the page disconnects after this long without input. */
const IDLE_TIMEOUT_MS = 300_000;

/** The tabs that have several views, and the label of each view. Any other tab is one view. */
const TAB_VIEWS = {
  keys: { keys: "Browse", largest: "Largest", hottest: "Hottest" },
  charts: { charts: "Live", history: "History" },
};
const FIRST_SHARD_VIEWS = ["charts", "memory", "slow", "clients"];

const target = await chooseTarget();

/** The part of the playground's `Play` that the console needs: its output and the state of each prompt. */
const play = {
  shown: [],
  world: {
    consoles: ["A", "B"],
    states: { A: new SessionState(target.prompt), B: new SessionState(target.prompt) },
    stateOf: (name) => play.world.states[name],
  },
};
/** The promise of each console's connection. */
const links = new Map();
/** For each console, a promise that resolves when its next command may be sent. */
const turns = new Map();
const openLinks = new Set();
const metrics = new Metrics();
const keys = new KeyBrowser(refresh);
const largest = new LargestView(pageFor("largest"));
const hottest = new HotView(pageFor("hottest"));
const history = new HistoryView(pageFor("history"));
const guard = new Guard(lookupFor, confirm);
let credentials;
/** The answer to the open password dialog, which all connections share. */
let asking;
let inspecting;
let tab = "keys";
/** The view that each tab showed last. */
const chosenViews = {};
let lastInputAt = Date.now();
let isPaused = false;

/** An open key covers the view from which it was opened. */
const currentView = () => (tab === "keys" && keys.hasOpenKey ? "keys" : (chosenViews[tab] ?? tab));

/**
 * @param {string} view
 * @returns {import("./server/page.js").Page}
 */
function pageFor(view) {
  return {
    isRemote,
    isCluster: Boolean(target.isCluster),
    connect: inspector,
    redraw: (focus) => void (currentView() === view && refresh(focus)),
    openKey: (key, database, returnTo) => keys.open(key, database, returnTo),
    confirm: (line, risk) =>
      askToRun({ commands: [{ line, risk, isRead: false }] }, { name: target.name }, new AbortController().signal),
  };
}

/** Opens a connection and signs in. `onClose` is also called if that fails. */
async function connect(onClose) {
  const link = await openLink(target).catch((error) => {
    onClose();
    throw error;
  });
  openLinks.add(link);
  link.onClose = () => {
    openLinks.delete(link);
    onClose();
  };
  await signIn(link);
  return link;
}

function linkOf(name) {
  const onClose = () => {
    links.delete(name);
    // The next connection starts in database 0 and outside a transaction, which is not what the user was asked about.
    guard.cancel(name);
    play.world.states[name] = new SessionState(target.prompt);
    screen.refresh(play.world.stateOf(screen.active));
  };
  const listen = (link) => Object.assign(link, { onMessage: (node) => show({ console: name, node }) });
  if (!links.has(name)) links.set(name, connect(onClose).then(listen));
  return links.get(name);
}

function inspector() {
  inspecting ??= connect(() => {
    inspecting = undefined;
    metrics.interrupt("Disconnected", Date.now());
    keys.reset();
  }).then((link) => Inspector.open(link, target.isCluster));
  return inspecting;
}

/** Asks for a password until the server accepts one. */
async function signIn(link) {
  for (;;) {
    const reply = await link.call(credentials ? ["AUTH", ...credentials] : ["PING"]);
    // A user who may not run PING is signed in all the same.
    if (reply.type !== "error" || (!credentials && !textOf(reply).startsWith("NOAUTH"))) return;
    asking ??= ask(credentials ? textOf(reply) : "").finally(() => (asking = undefined));
    credentials = await asking;
  }
}

// Nothing works without a password, so Escape must not dismiss the dialog.
$("login").addEventListener("cancel", (event) => event.preventDefault());

function ask(refused) {
  $("refused").textContent = refused;
  $("login").showModal();
  return new Promise((done) =>
    $("login")
      .querySelector("form")
      .addEventListener(
        "submit",
        ({ target }) => {
          const { user, password } = Object.fromEntries(new FormData(target));
          target.elements.password.value = "";
          done([user || "default", password]);
        },
        { once: true },
      ),
  );
}

function show(what) {
  play.shown.push(what);
  if (play.shown.length > 2000) play.shown.splice(0, 1000);
  screen.show(what);
}

/** Uses the dashboard's own connection, because a console may be blocked or in a transaction. */
function lookUp(query) {
  return new Promise((resolve, reject) => {
    setTimeout(() => reject(new Error("the lookup timed out")), LOOKUP_TIMEOUT_MS);
    inspector().then(query).then(resolve, reject);
  });
}

/**
 * @param {string} console
 * @returns {import("./server/risk.js").Lookup}
 */
function lookupFor(console) {
  return {
    command: (name) => lookUp((connection) => connection.call("COMMAND", "INFO", name)),
    async types(names) {
      // An earlier command may create the key, or select another database.
      await turns.get(console);
      const { nextDb } = play.world.stateOf(console);
      if (nextDb === undefined) throw new Error("the database is not known yet");
      return lookUp((connection) => connection.types(nextDb, names));
    },
  };
}

async function confirm(question, signal) {
  // An earlier SELECT or MULTI decides where the commands go.
  await turns.get(question.console);
  const { db, tx, unanswered } = play.world.stateOf(question.console);
  return askToRun(question, unanswered.size > 0 ? { name: target.name } : { name: target.name, db, tx }, signal);
}

/** Queues a line. It is bound to the current connection, so the rest of a paste never runs on another one. */
function run(line, name) {
  const link = linkOf(name);
  const turn = Promise.allSettled([link, turns.get(name)]).then(() =>
    Promise.race([send(link, line, name), new Promise((done) => setTimeout(done, REPLY_WAIT_MS))]),
  );
  turns.set(name, turn);
  return turn;
}

async function send(link, line, name) {
  const state = play.world.states[name];
  show({ console: name, sent: line, state: { ...state } });
  const words = splitLine(line);
  if (words === undefined) return show({ console: name, fault: "unbalanced quotes" });
  state.unanswered.add(words);
  try {
    const node = await (await link).call(words);
    state.update(words, node);
    show({ console: name, node, isText: answersText(words) });
  } catch (error) {
    show({ console: name, fault: error.message });
  }
  state.unanswered.delete(words);
  screen.refresh(play.world.stateOf(screen.active));
  refresh();
}

function interrupt(name) {
  guard.cancel(name);
  links.get(name)?.then(
    (link) => link.close(),
    () => {},
  );
}

// The browser can restore this page after the user has visited another target.
addEventListener("pagehide", () => {
  for (const name of play.world.consoles) guard.cancel(name);
});

// The prompt accepts no input until the target is known and marked.
$("line").disabled = false;
const screen = new Console(run, interrupt, undefined, {
  history: new History({ id: target.id, secrets: () => [target.token, credentials?.[1]] }),
  allows: (lines, name, isPaste) => guard.allows(lines, name, isPaste),
});
screen.onChoose = () => refresh();
screen.idle = "Connecting…";
screen.showAll(play);
screen.refresh(play.world.stateOf(screen.active));

const table = (heads, rows) =>
  rows.length === 0
    ? html`<p class="empty">Nothing yet.</p>`
    : html`<table class="wide"><thead><tr>${heads.map((head) => html`<th scope="col">${head}</th>`)}</tr></thead><tbody>${rows.map((row) => html`<tr>${row.map((cell) => html`<td>${cell}</td>`)}</tr>`)}</tbody></table>`;

const MEMORY = [
  "used_memory_human",
  "used_memory_peak_human",
  "maxmemory_human",
  "maxmemory_policy",
  "evicted_keys",
  "expired_keys",
  "keyspace_hits",
  "keyspace_misses",
  "mem_fragmentation_ratio",
];

const FROZEN_CLOCK_NOTE = html`<p class="empty">On Cloudflare, slow commands are not detected: the clock stands still while code runs, so every command takes 0 ms. Use the CPU time in Cloudflare's dashboard instead.</p>`;

const selectedDatabase = () => play.world.stateOf(screen.active).db;

const views = {
  keys: async () => keys.view(await inspector(), selectedDatabase()),
  largest: () => largest.view(selectedDatabase()),
  hottest: () => hottest.view(selectedDatabase()),
  history: () => history.view(),
  charts: () => html`${samplingError ? failure(samplingError) : ""}${charts(metrics)}`,
  memory: async () => {
    const { fields } = await (await inspector()).info();
    return html`<dl class="figures">${MEMORY.filter((name) => fields.has(name)).map((name) => html`<dt>${name}</dt><dd>${fields.get(name)}</dd>`)}</dl>${backupFigures(fields)}`;
  },
  slow: async () => [
    isRemote ? FROZEN_CLOCK_NOTE : "",
    table(
      ["When", "ms", "Command"],
      (await slow(await inspector())).map(({ at, ms, line }) => [
        new Date(at).toLocaleTimeString(),
        ms.toFixed(1),
        line.slice(0, 200),
      ]),
    ),
  ],
  clients: async () =>
    table(
      ["Address", "Name", "Last command", "Idle"],
      (await clients(await inspector())).map(({ addr, name, cmd, idle }) => [
        addr === "?:0" ? "in the server" : addr,
        name,
        cmd,
        `${idle} s`,
      ]),
    ),
};

const explain = (error) =>
  error instanceof CommandError ? error.message : `Disconnected: ${error.message}. Retrying…`;

let samplingError = "";

/** Adds a sample to the charts, whichever tab is open. */
async function sample() {
  try {
    const info = await (await inspector()).info();
    const { fields } = info;
    metrics.add(info, Date.now());
    samplingError = "";
    render(backupWarning(fields), $("warning"));
    $("figures").textContent =
      `${target.isCluster ? "First shard: " : ""}${fields.get("redis_version") ?? ""}, ${plural(Number(fields.get("connected_clients")), "client")}, ${Number(fields.get("total_commands_processed")).toLocaleString("en")} commands so far`;
  } catch (error) {
    samplingError = explain(error);
    if (error instanceof CommandError) metrics.interrupt("INFO failed", Date.now());
    $("figures").textContent = "";
  }
  screen.idle = inspecting ? "Connected. Destructive commands ask first." : "Disconnected. Retrying…";
}

/** Shows a view with current data. */
function choose(view) {
  chosenViews[tab] = view;
  hottest.reset();
  history.reset();
  void refresh();
}

function viewSwitcher() {
  const isShown = tab in TAB_VIEWS && !(tab === "keys" && keys.hasOpenKey);
  return isShown ? switcher("View", TAB_VIEWS[tab], currentView(), choose) : "";
}

let isDrawing = false;
let isOutdated = false;
let focusAfterDrawing;

/** Draws the view, then focuses the element that `focus` selects. Calls during a drawing cause one more. */
async function refresh(focus) {
  focusAfterDrawing = focus ?? focusAfterDrawing;
  isOutdated = true;
  if (isDrawing || isPaused) return;
  isDrawing = true;
  while (isOutdated) {
    isOutdated = false;
    const shown = currentView();
    const drawn = await Promise.resolve(views[shown]()).catch((error) => failure(explain(error)));
    const isPartial = target.isCluster && FIRST_SHARD_VIEWS.includes(shown);
    const note = isPartial ? html`<p class="empty">This view covers the first shard only.</p>` : "";
    if (shown === currentView()) render([viewSwitcher(), note, drawn], $("view"));
    else isOutdated = true;
  }
  isDrawing = false;
  if (focusAfterDrawing) ($("view").querySelector(focusAfterDrawing) ?? $("view")).focus();
  focusAfterDrawing = undefined;
}

function pauseIfIdle() {
  if (isPaused || largest.isRunning || Date.now() - lastInputAt < IDLE_TIMEOUT_MS) return;
  isPaused = true;
  for (const link of openLinks) link.close();
  $("figures").textContent = "Paused";
  screen.idle = "Disconnected while idle, to avoid charges. Click or press a key to continue.";
}

function noteInput() {
  lastInputAt = Date.now();
  isPaused = false;
}

if (isRemote) {
  for (const type of ["pointerdown", "click", "keydown", "wheel"])
    addEventListener(type, noteInput, { capture: true, passive: true });
  setInterval(pauseIfIdle, POLL_INTERVAL_MS);
}

async function poll() {
  if (document.visibilityState === "visible" && !isPaused) {
    // Listing keys reads a deployment's billed rows, so only the user or a new connection causes it.
    const keepsView = isRemote && currentView() === "keys" && inspecting;
    await sample();
    if (!isDrawing && !keepsView) void refresh();
  }
  setTimeout(poll, POLL_INTERVAL_MS);
}

listenToTabs((chosen) => {
  tab = chosen;
  choose(chosenViews[tab] ?? tab);
});
await poll();
