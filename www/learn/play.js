// A learner's way through a lesson, or through a keyspace without one. Everything that is done is an entry in a journal, and the same
// journal makes the same state again: undo, the time slider, links and reloads are replays.
import { advice } from "./advice.js";
import { holds, mark } from "./check.js";
import { NAMED } from "./machine.js";
import { World } from "./world.js";

/** Longest journal that is kept. */
export const LONGEST = 20_000;

/**
 * What can happen: a line typed at a console as it stands there; a line as lessons write it, controls included; time that passes; the
 * next step; a wait that is ended.
 * @typedef {["type" | "run", console: string, line: string] | ["flow", ms: number] | ["next"] | ["break", console: string]} Entry
 */
export class Play {
  /** @type {Entry[]} */
  entries = [];
  /** The step that is to be done; as many as there are when all are. */
  at = 0;
  /** What the consoles show, in order: `{ console, sent }` or `{ console, node, text }`. */
  shown = [];
  /** Called with what is new in {@link Play.shown}. */
  onShow = () => {};
  /** Lines since the step began. */
  tried = 0;
  #isDisturbed = false;

  /** @param {import("./lesson.js").Lesson} lesson
   *  @param {typeof import("./machine.js").Machine} [Kind] what machine it is played on, which `open` opens */
  constructor(open, lesson, Kind = World) {
    this.open = open;
    this.lesson = lesson;
    this.world = new Kind(open, lesson);
    for (const line of lesson.given) this.world.run(line, "given");
    this.world.onReply = (reply) => {
      if (this.world.consoles.includes(reply.console)) this.#show(reply);
    };
    this.since = mark(this.world);
  }

  #show(what) {
    this.shown.push(what);
    this.onShow(what);
  }

  get step() {
    return this.lesson.steps[this.at];
  }

  /** @param {Entry} entry */
  do(entry) {
    const last = this.entries.at(-1);
    if (entry[0] === "flow" && last?.[0] === "flow") last[1] += entry[1];
    else this.entries.push([...entry]);
    const [kind, console, line] = entry;
    if (kind === "flow") this.world.flow(console);
    else if (kind === "next") this.#next();
    else if (kind === "break") {
      this.world.interrupt(console);
      this.#show({ console, fault: "blocking command cancelled" });
    } else this.#line(kind, console, line);
  }

  #line(kind, console, line) {
    const [, name, rest] = NAMED.exec(line);
    const [named, bare] = this.world.consoles.includes(name) ? [name, rest] : [console, line];
    this.tried++;
    this.#show({ console: named, sent: bare, state: { ...this.world.stateOf(named) } });
    // Before the first write of a step others come in between, where the lesson has some.
    if (
      this.step &&
      !this.#isDisturbed &&
      this.step.others.length > 0 &&
      this.world.writes(bare.replace(/^\d+x /, ""))
    ) {
      this.#isDisturbed = true;
      for (const other of this.step.others) this.world.run(other, "others");
    }
    try {
      if (kind === "run") this.world.run(bare, named);
      else this.world.type(bare, named);
    } catch (error) {
      this.#show({ console: named, fault: error.message });
    }
  }

  #next() {
    this.at++;
    this.tried = 0;
    this.#isDisturbed = false;
    this.since = mark(this.world);
  }

  run(line, console = this.world.consoles[0]) {
    this.do(["run", console, line]);
  }

  next() {
    this.do(["next"]);
  }

  get isDone() {
    return this.step !== undefined && holds(this.world, this.step.check, this.since);
  }

  /** What to say about a mistake that shows. */
  get hint() {
    return (
      this.step &&
      (this.step.misses.find(({ condition }) => holds(this.world, condition, this.since))?.hint ?? advice(this))
    );
  }

  close() {
    this.onShow = () => {};
    this.world.close();
  }

  /** The same lesson, in which these things happened. */
  static replay(open, lesson, entries, Kind) {
    const play = new Play(open, lesson, Kind);
    for (const entry of entries) play.do(entry);
    return play;
  }
}
