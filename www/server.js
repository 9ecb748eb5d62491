// The server that this page came from, from inside: a console, its keys, its memory, its slow commands and its clients.
import { html, render } from "lit-html";
import { answersText } from "../dist/resp/print.js";
import { splitLine } from "../dist/resp/split.js";
import { Console } from "./console/console.js";
import { textOf } from "./learn/replies.js";
import { clients, info, keysOf, slow } from "./server/inspect.js";
import { Link } from "./server/link.js";
import { keyspace } from "./views/keyspace.js";
import { listenToTabs } from "./views/tabs.js";

const $ = (id) => document.getElementById(id);
const decoder = new TextDecoder();
/** Between two looks at what changes by itself, in milliseconds. */
const PAUSE = 2000;

/** What a console shows and knows, as the playground's machine has it. */
const play = {
  shown: [],
  world: {
    consoles: ["A", "B"],
    states: { A: { db: 0, tx: false }, B: { db: 0, tx: false } },
    stateOf: (name) => play.world.states[name],
  },
};
const links = new Map();
let credentials;
let pattern = "";
let view = "keys";

/** A connection that is signed in. */
async function connect(name) {
  const link = await Link.open();
  await signIn(link);
  links.set(name, link);
  link.onClose = () => links.delete(name);
  link.onMessage = (node) => show({ console: name, node });
  return link;
}

const linkOf = async (name) => links.get(name) ?? connect(name);

/** Asks for a password until the server takes one. */
async function signIn(link) {
  for (let refused = ""; ;) {
    const reply = await link.call(credentials ? ["AUTH", ...credentials] : ["PING"]);
    if (reply.type !== "error") return;
    if (credentials) refused = textOf(reply);
    credentials = await ask(refused);
  }
}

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

async function run(line, name) {
  const state = play.world.states[name];
  show({ console: name, sent: line, state: { ...state } });
  const words = splitLine(line);
  if (words === undefined) return show({ console: name, fault: "unbalanced quotes" });
  try {
    const node = await (await linkOf(name)).call(words);
    const [command = "", argument = ""] = words.map((word) => decoder.decode(word).toLowerCase());
    if (command === "multi" && node.type === "status") state.tx = true;
    else if (command === "exec" || command === "discard") state.tx = false;
    else if (command === "select" && node.type === "status") state.db = Number(argument);
    show({ console: name, node, isText: answersText(words) });
  } catch (error) {
    play.world.states[name] = { db: 0, tx: false };
    show({ console: name, fault: error.message });
  }
  screen.refresh(play.world.stateOf(screen.active));
  refresh();
}

const screen = new Console(run, (name) => links.get(name)?.close());
screen.idle = "Connecting…";
screen.showAll(play);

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

const views = {
  keys: async (link) => {
    const found = await keysOf(link, pattern);
    return html`<form class="find" @submit=${find}><label>Pattern <input name="pattern" .value=${pattern} placeholder="user:*" /></label> <button>Find</button></form>${keyspace(found)}`;
  },
  memory: async (link) => {
    const fields = await info(link);
    return html`<dl class="figures">${MEMORY.filter((name) => fields.has(name)).map((name) => html`<dt>${name}</dt><dd>${fields.get(name)}</dd>`)}</dl>`;
  },
  slow: async (link) =>
    table(
      ["When", "ms", "Command"],
      (await slow(link)).map(({ at, ms, line }) => [
        new Date(at).toLocaleTimeString(),
        ms.toFixed(1),
        line.slice(0, 200),
      ]),
    ),
  clients: async (link) =>
    table(
      ["Address", "Name", "Last command", "Idle"],
      (await clients(link)).map(({ addr, name, cmd, idle }) => [
        addr === "?:0" ? "in the server" : addr,
        name,
        cmd,
        `${idle} s`,
      ]),
    ),
};

function find(event) {
  event.preventDefault();
  pattern = new FormData(event.target).get("pattern");
  refresh();
}

let looking;

/** Looks again, unless a look is under way. */
function refresh() {
  looking ??= (async () => {
    try {
      const link = await linkOf("views");
      const shown = view;
      const drawn = await views[shown](link);
      if (shown === view) render(drawn, $("view"));
      const fields = await info(link);
      $("figures").textContent =
        `${fields.get("redis_version") ?? ""}, ${fields.get("connected_clients")} clients, ${Number(fields.get("total_commands_processed")).toLocaleString("en")} commands so far`;
    } catch (error) {
      render(html`<p class="empty">${error.message}</p>`, $("view"));
    } finally {
      looking = undefined;
    }
  })();
  return looking;
}

listenToTabs((chosen) => {
  view = chosen;
  (looking ?? Promise.resolve()).then(refresh);
});
await refresh();
screen.idle = "Connected. Commands run on the server.";
setInterval(() => {
  // What somebody types into is left alone.
  if (document.visibilityState === "visible" && !$("view").contains(document.activeElement)) refresh();
}, PAUSE);
