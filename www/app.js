// The playground's entry point. It connects the lessons, consoles and views to a simulated server that runs in this
// page.
import { render } from "lit-html";
import { openWith } from "../dist/client/open.js";
import { loadEngine } from "../dist/platform/browser.js";
import { CodeTab } from "./code/tab.js";
import { Console } from "./console/console.js";
import { Demo } from "./home/demo.js";
import { isHome, showPage } from "./home/page.js";
import { fillPicker, markDone } from "./home/picker.js";
import { readLesson } from "./learn/lesson.js";
import { NAMED } from "./learn/machine.js";
import { isAction, MAX_SAVED_ENTRIES, Play, TICK_MS } from "./learn/play.js";
import { historyOf, keep, keepLastLesson, keepProgress, progress } from "./learn/kept.js";
import { readLink, writeLink } from "./learn/link.js";
import { settingsOfLesson } from "./learn/settings.js";
import { World } from "./learn/world.js";
import { fetchLessons, importCode, importGroup } from "./loading.js";
import { setRoute } from "./route.js";
import { Cards } from "./views/cards.js";
import { ExplanationHold } from "./views/explanation.js";
import { summaryOf } from "./views/keyspace.js";
import { usageLine } from "./views/memory.js";
import { clearNotice, offerJournal, showNotice } from "./views/notice.js";
import { lastChange, readServer, viewOf } from "./views/panel.js";
import { listenToPanes, showPanes } from "./views/panes.js";
import { arrange, focusPrompt } from "./views/screen.js";
import { SettingsPanel } from "./views/settings.js";
import { mainOf, stageOf, startsInFront } from "./views/stage.js";
import { listenToTabs } from "./views/tabs.js";
import { revealStep, task } from "./views/task.js";
import { time } from "./views/time.js";

const $ = (id) => document.getElementById(id);

/* global ENGINE, LESSONS: the engine's file name and the table of contents, defined by scripts/site.mjs */

/** The sandbox: a lesson without steps. Like most servers, it has a disk and an append-only log. */
const SANDBOX = readLesson("", '# Sandbox\nneeds server --save "" --appendonly yes --appendfsync everysec');
/** The ID, title, chapter and number of steps of every lesson. */
const all = LESSONS;
/** The IDs of the completed lessons. */
const done = progress();
const titleOf = (id) => all.find((lesson) => lesson.id === id)?.title;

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
  /** Whether More controls is open. */
  isExpanded = false;
  #hold = new ExplanationHold($("view"), () => this.#explain());
  #settings = new SettingsPanel((line, console) => {
    if (this.loading) return;
    if (console !== this.console.active) this.console.choose(console);
    this.do(["type", console, line]);
  });
  before;
  /** The state of each lesson that was left, by ID. It has more than the saved journal, and needs no storage. */
  #visited = new Map();
  #isSaved = true;
  #refreshTimer;
  /** The lazily loaded group.js, which simulates and draws several servers. */
  group = {};

  constructor(open) {
    this.open = open;
    this.console = new Console(
      (line, console) => this.type(line, console),
      (console) => this.interrupt(console),
      () => (this.#hold.isHolding ? this.#hold.skip() : this.play.isDone && this.act.next()),
    );
    this.console.onChoose = () => this.refresh();
    this.console.runCode = async (source) => {
      // A challenge's editor holds the learner's solution, which a line from the prompt must not replace.
      const workbench = await this.code.open(this.lesson.challenge ? undefined : source);
      await workbench?.run(source);
    };
    this.code = new CodeTab({
      load: importCode,
      isPersistent: !framed,
      play: () => this.play,
      perform: (entry) => this.do(entry),
      refresh: () => this.refresh(),
      show: () => this.chooseView("code", true),
      createWorld: () => new World(open),
      selectConsole: () => {
        if (this.play.world.isCluster) this.console.choose("App");
        return this.console.active;
      },
    });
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
    const state =
      this.#visited.get(lesson.id) ?? (framed ? { entries: given, at: given.length } : historyOf(lesson.id));
    this.code.close();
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
    this.view = "keys";
    this.#replay(state.at, state.console ?? "");
    for (const button of $("consoles").children) button.classList.remove("news");
    this.#hold.reset();
    this.#showStepView(state.view);
    revealStep($("task"));
  }

  async #download(id) {
    if (!all.some((lesson) => lesson.id === id)) return SANDBOX;
    const lesson = (await fetchLessons()).find((one) => one.id === id);
    if (lesson.group || lesson.isDesign) this.group = await importGroup();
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
    const isSaved = this.entries.length < MAX_SAVED_ENTRIES && keep(this.lesson.id, this.entries, this.at);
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
    $("changes").textContent = "";
    this.#focusStep();
  }

  #showStepView(view = stageOf(this.lesson, this.play.at).view) {
    if (!this.lesson.group && !this.play.isStarted && this.console.active !== "A") this.console.choose("A");
    this.chooseView(view, startsInFront(view, this.at));
  }

  #enterStep() {
    this.solution = false;
    this.#showStepView();
    this.#focusStep();
  }

  #focusStep() {
    if (this.play.step || this.lesson === SANDBOX) focusPrompt();
    else $("notes").focus();
    revealStep($("task"));
  }

  /** Moves to a position in the journal, which a reload returns to. */
  seek(at) {
    this.#replay(at);
    this.#save();
  }

  /** Restores the state after the first `at` entries of the journal. */
  #replay(at, console = this.console.active) {
    const previous = this.play;
    this.code.workbench?.stop();
    previous?.close();
    this.at = at;
    this.play = Play.replay(
      this.open,
      this.lesson,
      structuredClone(this.entries.slice(0, at)),
      this.lesson.isDesign ? this.group.withDesign(World) : this.lesson.group && this.group.Group,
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
    // A reload or an undo can leave a program's connections open, where they could still pop a list.
    if (entry[0] !== "end" && this.play.isProgramRunning && !this.code.workbench?.isRunning) this.play.do(["end"]);
    const isAct = isAction(entry);
    // On a phone, the picture comes forward with the lesson's first action, and whenever a control changes it.
    if (isAct && (this.at === 0 || entry[0] === "run") && mainOf(this.view) === "picture")
      this.chooseView(this.view, true);
    if (entry[0] !== "flow" && !this.play.isProgramRunning)
      this.before = new Map(this.found.keys.map((key) => [key.name, summaryOf(key)]));
    this.eventsBefore = this.play.world.events.length;
    const wasDone = this.play.isDone;
    this.play.do(entry);
    this.entries = this.play.entries.slice();
    this.at = this.entries.length;
    if (!isAct && entry[0] !== "flow") return this.#refreshSoon();
    // In a lesson, the running clock can complete a step, so its ticks are saved too.
    if (isAct || this.lesson !== SANDBOX) this.#save();
    this.refresh(isAct);
    // The running clock can solve a step too.
    if (this.play.step && (isAct || this.play.isDone !== wasDone)) revealStep($("task"));
  }

  /** A program sends commands faster than they can be drawn and saved one by one. */
  #refreshSoon() {
    if (this.#refreshTimer) return;
    this.#refreshTimer = setTimeout(() => {
      this.#refreshTimer = undefined;
      this.#save();
      this.refresh();
    }, 200);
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
      if (this.play.at === this.lesson.steps.length - 1 && this.play.skipped.size === 0) {
        done.add(this.lesson.id);
        if (!framed) keepProgress(this.lesson.id);
      }
      this.do(["next"]);
      markDone($("lesson"), done);
      this.#enterStep();
    },
    reset: () => this.#switchTo(this.play.resetJournal()),
    skip: () => {
      this.#switchTo(this.play.skipJournal());
      this.#enterStep();
    },
    skipAnimation: () => this.#hold.skip(),
    toggleExpanded: () => {
      this.isExpanded = !this.isExpanded;
      this.refresh();
    },
    toggleClock: () => {
      this.play.isClockRunning = !this.play.isClockRunning;
      // Time cannot pass in the past, so starting the clock there begins a new branch.
      if (this.play.isClockRunning && this.at < this.entries.length) {
        this.futures.push(this.entries);
        this.entries = this.entries.slice(0, this.at);
        this.#save();
      }
      this.refresh();
    },
    nextLesson: () => this.navigate(all[this.#position + 1].id),
    again: () => {
      this.#switchTo([], true);
      this.#enterStep();
    },
    type: (line) => this.type(line, this.console.active),
    editCode: (source) => this.code.open(source),
    runCode: async (source) => (await this.code.open(source))?.run(),
    cards: () => this.#showCards(),
    toggleSolution: () => {
      this.solution = !this.solution;
      this.refresh();
      revealStep($("task"));
    },
    offer: (line) => {
      const { world } = this.play;
      const [, console = world.consoles[0], command] = NAMED.exec(line);
      if (world.isControl(command)) return this.act.control(command);
      if (console !== this.console.active) {
        this.console.choose(console);
        this.refresh();
      }
      this.console.offer([world.resolve(command)]);
    },
    control: (line) => {
      // A workload is meant to be watched. Its view opens first, so that the explanation can wait for it.
      if (this.play.world.app?.controls.includes(line.split(" ")[0])) {
        this.chooseView(mainOf(this.view) === "picture" ? this.view : this.lesson.view, true);
        $("view").scrollTop = 0;
      }
      this.do(["run", this.console.active, line]);
    },
    undo: () => this.seek(this.play.undoPosition),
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
    this.found = readServer(play.world, active);
    if (isAct) $("changes").textContent = lastChange(this);
    const stage = arrange(play, this);
    const isSplit = showPanes(play, { active, stage }, (console) => this.interrupt(console));
    render(viewOf(this), $("view"));
    this.#hold.update(play);
    this.#drawTask();
    const { at, entries, futures, isExpanded, act } = this;
    this.#settings.update(play, isExpanded ? settingsOfLesson(this.lesson) : stage.settings);
    const settings = this.#settings.element;
    const controls = { at, console: active, entries, futures: futures.length, stage, settings, isExpanded, act };
    render(time(play, controls), $("time"));
    // The panels around it may have grown.
    if (isAtEnd) log.scrollTop = log.scrollHeight;
    $("figures").textContent = usageLine(this.found);
    this.console.refresh({ ...play.world.stateOf(active), ...(isSplit && { name: active }) });
    // If the focused button was removed or disabled, the focus returns to the prompt.
    if (focused && focused !== document.body && (!focused.isConnected || focused.disabled)) focusPrompt();
  }

  #drawTask() {
    if (this.lesson === SANDBOX) return;
    const { solution, act } = this;
    const course = { number: this.#position + 1, done: all.map(({ id }) => done.has(id)) };
    render(task(this.play, { solution, act, isWatching: this.#hold.isHolding, ...course }), $("task"));
  }

  /** Shows the explanation that waited for the animation. */
  #explain() {
    const wasOnSkip = document.activeElement.matches(".watching button");
    this.#drawTask();
    if (wasOnSkip) $("task").querySelector(".praise button").focus();
    revealStep($("task"));
  }

  async start() {
    fillPicker($("lesson"), all);
    markDone($("lesson"), done);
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
      const link = await writeLink(this.lesson.id, this.entries.slice(0, this.at), this.code.draft).catch((error) =>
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
    offerJournal(shared, title ? `the lesson "${title}"` : "the sandbox", async (isAccepted) => {
      clearNotice();
      if (!isAccepted) return setRoute(undefined, { replace: true });
      await this.navigate(id, { replace: true });
      if (this.lesson.id !== id) return;
      this.#switchTo(shared.entries, this.entries.length > 0);
      if (shared.code) await this.code.open(shared.code);
    });
  }
}

const engine = loadEngine(new URL(ENGINE, import.meta.url)).then((module) => (options) => openWith(module, options));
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
// password. A frame has no such link, and a Cachelet server has no pages at other paths.
if (!framed && /^\/(?:console|dist\/site)\//.test(location.pathname))
  fetch("/ping").then(
    ({ headers, status }) =>
      ($("inside-server").hidden = !(
        (status === 200 || status === 401) &&
        /json/.test(headers.get("content-type") ?? "")
      )),
    () => {},
  );
