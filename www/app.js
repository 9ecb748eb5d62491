// The playground's entry point. It connects the lessons, consoles and views to a simulated server that runs in this
// page.
import { html, render } from "lit-html";
import { openWith } from "../dist/index.js";
import { engineModule } from "../dist/platform/browser.js";
import { Console } from "./console/console.js";
import { Demo } from "./home/demo.js";
import { isHome, showPage } from "./home/page.js";
import { readLesson } from "./learn/lesson.js";
import { NAMED } from "./learn/machine.js";
import { MAX_SAVED_ENTRIES, Play, TICK_MS } from "./learn/play.js";
import { journalOf, keep, keepLastLesson, keepProgress, progress } from "./learn/kept.js";
import { readLink, writeLink } from "./learn/link.js";
import { setRoute } from "./route.js";
import { application, summaryLine } from "./views/application.js";
import { Cards } from "./views/cards.js";
import { changes, keysOf, keyspace, summaryOf } from "./views/keyspace.js";
import { effects } from "./views/log.js";
import { memory, memoryOf, usageLine } from "./views/memory.js";
import { clearNotice, offerJournal, showNotice } from "./views/notice.js";
import { listenToPanes, showPanes } from "./views/panes.js";
import { listenToTabs } from "./views/tabs.js";
import { revealStep, task } from "./views/task.js";
import { time } from "./views/time.js";

const $ = (id) => document.getElementById(id);

/** On narrow screens, only one panel is visible at a time. */
const isNarrow = matchMedia("(max-width: 639px)");

/* global ENGINE, GROUP, LESSONS: file names and the table of contents, defined by scripts/site.mjs */

/** Reads the keys of a console's server. If that is not possible, `trouble` has the reason. */
function found(world, console) {
  const none = { keys: [], more: 0, total: 0 };
  const server = world.serverOf(console);
  if (!server) {
    const reason = world.named(console)?.isUp === false ? "is down" : "stores no keys";
    return { ...none, trouble: `${console} ${reason}. Choose another console to see that server's keys.` };
  }
  try {
    return { ...keysOf(server, world.stateOf(console).db), ...memoryOf(server) };
  } catch (error) {
    // For example, a script is still running, or some hash slots are not covered.
    return { ...none, trouble: error.message };
  }
}

/** The sandbox: a lesson without steps. Like most servers, it has a disk and an append-only log. */
const SANDBOX = readLesson("", '# Sandbox\nneeds server --save "" --appendonly yes --appendfsync everysec');
/** The ID, title, chapter and number of steps of every lesson. */
const all = LESSONS.contents;
/** The IDs of the completed lessons. */
const done = progress();
const titleOf = (id) => all.find((lesson) => lesson.id === id)?.title;
let lessonsRequest;

const importGroup = () => import(new URL(GROUP, import.meta.url));

/** Resolves to all lessons. A failed download is tried again on the next call. */
function fetchLessons() {
  lessonsRequest ??= fetch(new URL(LESSONS.file, import.meta.url))
    .then((response) => (response.ok ? response.json() : Promise.reject(new Error(`HTTP ${response.status}`))))
    .then((sources) => sources.map(([id, text]) => readLesson(id, text)))
    .catch((error) => {
      lessonsRequest = undefined;
      throw error;
    });
  return lessonsRequest;
}

/** Whether the command reference embeds this page. It then shows the reader's own saved session. */
const isBeside = window.top !== window && location.hash.startsWith("#beside=") && isSameOrigin(window.parent);

/**
 * The parameters from another page that embeds this one. Its commands may run without confirmation, because nothing is
 * saved.
 */
const framed = window.top === window || isBeside ? undefined : new URLSearchParams(location.hash.slice(1));

function isSameOrigin(page) {
  try {
    return page.location.origin === location.origin;
  } catch {
    return false;
  }
}

class App {
  /** The journal, including undone entries. The first `at` entries have been applied. */
  entries = [];
  at = 0;
  /** The journals of other branches of the history. */
  futures = [];
  view = "keys";
  solution = false;
  before;
  /** The state of each lesson that was left, by ID. It has more than the saved journal, and needs no storage. */
  #visited = new Map();
  #isSaved = true;
  /** The lazily loaded group.js, which simulates and draws several servers. */
  group = {};

  constructor(open) {
    this.open = open;
    this.console = new Console(
      (line, console) => this.type(line, console),
      (console) => this.interrupt(console),
      () => this.play.isDone && this.act.next(),
    );
    this.console.onChoose = () => this.refresh();
    this.chooseView = listenToTabs((view) => {
      this.view = view;
      if (this.play) this.refresh();
    });
  }

  /** Goes to a lesson, the sandbox or the home page. A frame must not add to the history of the page around it. */
  navigate(route, options) {
    if (framed) return this.load(route).then(() => this.#focusStep());
    setRoute(route, options);
    return this.followUrl();
  }

  /** Opens what the URL names. */
  async followUrl() {
    const { hash } = location;
    if (!framed) {
      const route = showPage(all, done);
      if (route !== undefined || !this.play) await this.load(route ?? "");
      if (hash !== location.hash) return;
      // The arrow keys change the list's selection, so it keeps the focus.
      if (route !== undefined && window.top === window && document.activeElement !== $("lesson")) this.#focusStep();
      if (hash === "#cards") {
        setRoute(undefined, { replace: true });
        this.#showCards();
      }
    }
    this.console.offer(new URLSearchParams(hash.slice(1)).getAll("try"));
    await this.#offerLink(hash);
  }

  /** Opens the lesson with this ID, or the sandbox, where it was left. `given` is the journal that a frame starts with. */
  async load(id, given = []) {
    const loading = (this.loading = this.#download(id));
    let lesson;
    try {
      lesson = await loading;
    } catch (error) {
      if (this.loading !== loading) return;
      this.loading = undefined;
      if (!isHome()) await this.navigate(this.lesson?.id ?? "", { replace: true });
      showNotice(`The lesson could not be loaded: ${error.message}`);
      return;
    }
    // Another lesson was chosen in the meantime.
    if (this.loading !== loading) return;
    this.loading = undefined;
    if (this.play) {
      const { entries, at, futures, view } = this;
      this.#visited.set(this.lesson.id, { entries, at, futures, view, console: this.console.active });
    }
    const state = this.#visited.get(lesson.id) ?? { entries: framed ? given : journalOf(lesson.id) };
    this.lesson = lesson;
    this.entries = state.entries;
    this.futures = state.futures ?? [];
    this.solution = false;
    if (!framed && lesson !== SANDBOX) keepLastLesson(lesson.id);
    $("changes").textContent = "";
    $("task").hidden = lesson === SANDBOX;
    document.body.classList.toggle("free", lesson === SANDBOX);
    document.body.classList.toggle("group", Boolean(lesson.group));
    document.body.classList.toggle("framed", window.top !== window);
    document.body.classList.toggle("beside", isBeside);
    document.body.classList.toggle("both", window.top !== window && (isBeside || lesson === SANDBOX));
    const views = lesson.group ? ["nodes", "keys"] : lesson.app ? ["app", "keys"] : ["keys", "memory", "log"];
    for (const tab of $("tabs").children) tab.hidden = !views.includes(tab.id.slice("tab-".length));
    this.view = state.view ?? lesson.view;
    this.seek(state.at ?? this.entries.length, state.console ?? "");
    for (const button of $("consoles").children) button.classList.remove("news");
    this.chooseView(this.view);
    revealStep($("task"));
  }

  async #download(id) {
    if (!all.some((lesson) => lesson.id === id)) return SANDBOX;
    const lesson = (await fetchLessons()).find((one) => one.id === id);
    if (lesson.group && !this.group.Group) this.group = await importGroup();
    return lesson;
  }

  async #showCards() {
    try {
      const lessons = await fetchLessons();
      (this.cards ??= new Cards($("cards"), lessons)).show();
    } catch (error) {
      showNotice(`The questions could not be loaded: ${error.message}`);
    }
  }

  /** The index of the current lesson in the course. */
  get #position() {
    return all.findIndex(({ id }) => id === this.lesson.id);
  }

  #save() {
    if (framed) return;
    const isSaved = this.entries.length < MAX_SAVED_ENTRIES && keep(this.lesson.id, this.entries);
    if (this.#isSaved && !isSaved)
      showNotice(
        "This session is too large to save, or the browser's storage is unavailable. A reload will lose your latest work.",
      );
    this.#isSaved = isSaved;
  }

  /** Continues from another journal. The current one stays available as a branch. */
  #switchTo(entries, isBranch = this.play.isStarted || this.at < this.entries.length) {
    if (isBranch) this.futures.push(this.entries);
    this.entries = entries;
    this.seek(entries.length);
    this.#save();
    $("changes").textContent = "";
    this.#focusStep();
  }

  #focusStep() {
    if (this.play.step || this.lesson === SANDBOX) this.#toPrompt();
    else $("notes").focus();
    revealStep($("task"));
  }

  /** Focuses the prompt, except on touch screens, where that would open the keyboard. */
  #toPrompt() {
    if (matchMedia("(pointer: fine)").matches) $("line").focus();
    else $(this.lesson === SANDBOX ? "log" : "task").focus();
  }

  /** Restores the state after the first `at` entries of the journal. */
  seek(at, console = this.console.active) {
    const previous = this.play;
    previous?.close();
    this.at = at;
    this.play = Play.replay(
      this.open,
      this.lesson,
      structuredClone(this.entries.slice(0, at)),
      this.lesson.group && this.group.Group,
    );
    if (this.lesson === SANDBOX && previous?.lesson === SANDBOX) this.play.isClockRunning = previous.isClockRunning;
    this.play.onShow = (what) => this.console.show(what);
    this.console.choose(console || this.play.lastConsole, this.play);
    this.before = undefined;
    this.refresh();
    revealStep($("task"));
  }

  /** Runs an action and adds it to the journal. After an undo, this starts a new branch. */
  do(entry) {
    if (this.at < this.entries.length) {
      if (entry[0] === "flow") return;
      this.futures.push(this.entries);
    }
    const isAct = entry[0] !== "flow";
    if (isAct) this.before = new Map(this.found.keys.map((key) => [key.name, summaryOf(key)]));
    this.eventsBefore = this.play.world.events.length;
    const wasDone = this.play.isDone;
    this.play.do(entry);
    this.entries = this.play.entries.slice();
    this.at = this.entries.length;
    // In a lesson, the running clock can complete a step, so its ticks are saved too.
    if (isAct || this.lesson !== SANDBOX) this.#save();
    this.refresh(isAct);
    // The running clock can solve a step too.
    if (this.play.step && (isAct || this.play.isDone !== wasDone)) revealStep($("task"));
  }

  type(line, console) {
    // A line that is typed while a lesson loads is meant for that lesson.
    const retry = () => this.type(line, this.console.active);
    if (this.loading) this.loading.then(retry, () => {});
    else this.do(["type", console, line]);
  }

  interrupt(console) {
    this.do(["break", console]);
  }

  act = {
    next: () => {
      this.solution = false;
      if (this.play.at === this.lesson.steps.length - 1 && this.play.skipped.size === 0) {
        done.add(this.lesson.id);
        if (!framed) keepProgress(this.lesson.id);
      }
      this.do(["next"]);
      this.#mark();
      this.#focusStep();
    },
    reset: () => this.#switchTo(this.play.resetJournal()),
    skip: () => {
      this.solution = false;
      this.#switchTo(this.play.skipJournal());
    },
    toggleClock: () => {
      this.play.isClockRunning = !this.play.isClockRunning;
      // Time cannot pass in the past, so starting the clock there begins a new branch.
      if (this.play.isClockRunning && this.at < this.entries.length) {
        this.futures.push(this.entries);
        this.entries = this.entries.slice(0, this.at);
      }
      this.refresh();
    },
    nextLesson: () => this.navigate(all[this.#position + 1].id),
    again: () => this.#switchTo([], true),
    cards: () => this.#showCards(),
    toggleSolution: () => {
      this.solution = !this.solution;
      this.refresh();
      revealStep($("task"));
    },
    offer: (line) => {
      const { world } = this.play;
      const [, console = world.consoles[0], command] = NAMED.exec(line);
      if (world.isControl(command)) return this.do(["run", this.console.active, command]);
      if (console !== this.console.active) {
        this.console.choose(console);
        this.refresh();
      }
      this.console.offer([world.resolve(command)]);
    },
    control: (line) => this.do(["run", this.console.active, line]),
    undo: () => {
      const last = this.entries.slice(0, this.at).findLastIndex(([kind]) => kind !== "flow");
      this.seek(Math.max(last, 0));
    },
    seek: (at) => this.seek(at),
    other: () => {
      const other = this.futures.shift();
      this.futures.push(this.entries);
      this.entries = other;
      this.seek(other.length);
    },
  };

  refresh(isAct = false) {
    const { play } = this;
    const focused = document.activeElement;
    const log = $("log");
    const isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < 9;
    const { active } = this.console;
    this.found = found(play.world, active);
    if (isAct) {
      // On a phone, the view hides the console, so the reply is repeated here.
      const reply =
        document.body.classList.contains("looking") && isNarrow.matches
          ? play.world.replies.at(-1)?.text.slice(0, 60)
          : "";
      const [kind, , line] = play.entries.at(-1);
      const metrics = kind === "run" && (line === "traffic" || line === "burst") && play.world.app?.[line];
      $("changes").textContent = metrics
        ? summaryLine(metrics)
        : [reply, play.world.events.slice(this.eventsBefore).at(-1)?.text ?? changes(this.found, this.before)]
            .filter(Boolean)
            .join(" · ");
    }
    if (this.lesson !== SANDBOX)
      render(
        task(play, {
          solution: this.solution,
          act: this.act,
          number: this.#position + 1,
          done: all.map(({ id }) => done.has(id)),
        }),
        $("task"),
      );
    const isSplit = showPanes(play, active, (console) => this.interrupt(console));
    // The lesson above it may have grown.
    if (isAtEnd) log.scrollTop = log.scrollHeight;
    const { trouble } = this.found;
    const keys = () => (trouble ? html`<p class="empty">${trouble}</p>` : keyspace(this.found, this.before));
    const views = {
      nodes: () => this.group.nodes(play.world),
      app: () => application(play.world, play.world.app),
      keys,
      memory: () => (trouble ? keys() : memory(play.world, this.found)),
      log: () => effects(play.world),
    };
    render(views[this.view](), $("view"));
    render(
      time(play, { at: this.at, console: active, entries: this.entries, futures: this.futures.length, act: this.act }),
      $("time"),
    );
    $("figures").textContent = usageLine(this.found);
    this.console.refresh({ ...play.world.stateOf(active), ...(isSplit && { name: active }) });
    // If the focused button was removed or disabled, the focus returns to the prompt.
    if (focused && focused !== document.body && (!focused.isConnected || focused.disabled)) this.#toPrompt();
  }

  /** Shows which lessons are done. */
  #mark() {
    for (const option of $("lesson").options)
      option.textContent = option.textContent.replace(/^✓ /, "").replace(/^/, done.has(option.value) ? "✓ " : "");
  }

  async start() {
    const chapters = Map.groupBy ? Map.groupBy(all, ({ chapter }) => chapter) : new Map([["Lessons", all]]);
    for (const [chapter, inside] of chapters) {
      const group = Object.assign(document.createElement("optgroup"), { label: chapter });
      group.append(
        ...inside.map(
          ({ id, title }) => new Option(`${all.findIndex((lesson) => lesson.id === id) + 1}. ${title}`, id),
        ),
      );
      $("lesson").append(group);
    }
    this.#mark();
    listenToPanes();
    // Rotating a phone or opening its keyboard changes the size of the panel.
    new ResizeObserver(() => this.play?.step && revealStep($("task"))).observe($("task"));
    $("lesson").addEventListener("change", ({ target }) =>
      this.navigate(target.value === "home" ? undefined : target.value),
    );
    $("open-cards").addEventListener("click", (event) => {
      event.preventDefault();
      this.#showCards();
    });
    $("share").addEventListener("click", async () => {
      const link = await writeLink(this.lesson.id, this.entries.slice(0, this.at)).catch((error) =>
        showNotice(`No link was copied: ${error.message}.`),
      );
      if (!link) return;
      await navigator.clipboard.writeText(link).then(
        () => ($("share").textContent = "Link copied"),
        () => prompt("Copy this link:", link),
      );
    });
    setInterval(() => {
      const tick = this.play?.tick;
      if (tick && !isHome() && document.visibilityState === "visible" && this.at === this.entries.length) this.do(tick);
    }, TICK_MS);
    addEventListener("hashchange", () => this.followUrl());
    if (framed)
      await this.load(
        framed.get("lesson"),
        framed.getAll("given").map((line) => ["type", "A", line]),
      );
    await this.followUrl();
    this.console.catchUp(window.early.splice(0));
  }

  /** The commands of a share link run only if the reader agrees. */
  async #offerLink(hash) {
    if (!hash.startsWith("#play=")) return;
    const shared = await readLink(hash).catch(() => undefined);
    if (hash !== location.hash) return;
    if (!shared) return showNotice("This share link is incomplete or corrupt.");
    const title = titleOf(shared.lesson);
    const id = title ? shared.lesson : "";
    offerJournal(shared.entries, title ? `the lesson "${title}"` : "the sandbox", async (isAccepted) => {
      clearNotice();
      if (!isAccepted) return setRoute(undefined, { replace: true });
      await this.navigate(id, { replace: true });
      if (this.lesson.id === id) this.#switchTo(shared.entries, this.entries.length > 0);
    });
  }
}

const engine = engineModule(new URL(ENGINE, import.meta.url)).then((module) => (options) => openWith(module, options));
// If a lesson is needed at once, it downloads beside the engine. load() reports any failure.
if (framed ? framed.get("lesson") : showPage(all, done)) fetchLessons().catch(() => {});
const followEarly = () => showPage(all, done);
if (!framed) addEventListener("hashchange", followEarly);
new Demo($("demo"), async (group) => {
  const [open, { Group }] = await Promise.all([engine, importGroup()]);
  return new Group(open, { group });
});
const open = await engine.catch((error) => {
  $("about").textContent = `The engine could not be started: ${error.message}`;
  if (isHome()) showNotice($("about").textContent);
  throw error;
});
// From here on, the application follows the URL.
removeEventListener("hashchange", followEarly);
await new App(open).start();
if (!framed) fetchLessons().catch(() => {});
if ("serviceWorker" in navigator && !framed) navigator.serviceWorker.register("offline.js").catch(() => {});
// Links to the dashboard only if a Cachelet server serves this page. It responds to /ping with JSON, or asks for a
// password.
fetch("/ping").then(
  ({ headers, status }) =>
    ($("inside-server").hidden = !(
      (status === 200 || status === 401) &&
      /json/.test(headers.get("content-type") ?? "")
    )),
  () => {},
);
