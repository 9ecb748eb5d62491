// @ts-check
// The Code tab of one lesson: the editor, Run and Stop, the output, and a challenge's test results.
import { html, nothing, render } from "lit-html";
import { CHALLENGES, judge } from "../challenges/judge.js";
import { createEditor } from "./editor.js";
import { startIsolatedWorker } from "./frame.js";
import { runProgram } from "./program.js";
import { MAX_SOURCE_LENGTH } from "./protocol.js";
import { Sandbox } from "./sandbox.js";

/** @import { Entry, Play } from "../learn/play.js" */
/** @import { Verdict } from "../challenges/judge.js" */
/**
 * @typedef {object} Host The application around the tab.
 * @property {() => Play} play
 * @property {() => string} selectConsole Shows the console that a program will use, and returns its name.
 * @property {(entry: Entry) => void} perform
 * @property {() => import("../learn/world.js").World} createWorld
 * @typedef {{ worker: string, methods: import("@codemirror/autocomplete").Completion[] }} Assets
 */

const MAX_REPLACED_DRAFTS = 20;

/** @param {Verdict} verdict */
const verdictItem = ({ name, failure }) =>
  html`<li class=${failure ? "failed" : "passed"}><b>${failure ? "Failed" : "Passed"}:</b> ${name}${failure ? html`<p>${failure}</p>` : nothing}</li>`;

export class Workbench {
  element = Object.assign(document.createElement("div"), { className: "workbench" });
  /** @type {Sandbox[]} The workers of the current run. */
  #sandboxes = [];
  /** @type {string[]} */
  #output = [];
  /** @type {Verdict[]} */
  #verdicts = [];
  #status = "";
  #isError = false;
  #host;
  #worker;
  #editor;
  #challenge;
  #starter;
  /** Code that was replaced rather than edited, most recent first. */
  #replaced;

  /**
   * @param {Host} host
   * @param {Assets} assets
   * @param {{ source: string, starter: string, replaced: string[],
   *   onChange: (source: string, replaced: string[]) => void }} draft
   */
  constructor(host, { worker, methods }, { source, starter, replaced, onChange }) {
    this.#host = host;
    this.#worker = worker;
    this.#starter = starter;
    this.#replaced = replaced;
    const { challenge } = host.play().lesson;
    this.#challenge = challenge ? CHALLENGES[challenge] : undefined;
    this.#editor = createEditor(source, {
      methods,
      services: this.#challenge?.services ?? [],
      onRun: () => this.run(),
      onChange: (changed) => onChange(changed, this.#replaced),
    });
    this.#draw();
  }

  get isRunning() {
    return this.#sandboxes.length > 0;
  }

  /**
   * Replaces the code. The learner's own code stays available as Earlier code.
   * @param {string} source
   */
  setSource(source) {
    this.#replace(source, [this.#editor.state.doc.toString(), ...this.#replaced]);
  }

  #showEarlier() {
    this.#replace(this.#replaced[0], [...this.#replaced, this.#editor.state.doc.toString()]);
    if (this.#replaced.length === 0) this.focus();
  }

  /**
   * @param {string} source
   * @param {string[]} others
   */
  #replace(source, others) {
    const notWorthKeeping = ["", source, this.#starter, this.#host.play().lesson.code];
    this.#replaced = [...new Set(others)].filter((one) => !notWorthKeeping.includes(one)).slice(0, MAX_REPLACED_DRAFTS);
    this.#editor.dispatch({ changes: { from: 0, to: this.#editor.state.doc.length, insert: source } });
    this.#draw();
  }

  /** Focuses Run, which does not open a phone's keyboard. */
  focus() {
    this.element.querySelector("button")?.focus();
  }

  stop() {
    for (const sandbox of this.#sandboxes) sandbox.stop();
  }

  close() {
    this.stop();
    this.#editor.destroy();
  }

  /** @param {string} [program] Code to run on the lesson's database instead of the editor's. */
  async run(program) {
    if (this.isRunning) return;
    const source = program ?? this.#editor.state.doc.toString();
    const play = this.#host.play();
    // An undo or another lesson replaces the play, and must not receive the end of this run.
    const perform = (/** @type {Entry} */ entry) => void (this.#host.play() === play && this.#host.perform(entry));
    this.#output = [];
    this.#verdicts = [];
    try {
      if (source.length > MAX_SOURCE_LENGTH)
        throw new RangeError(`The code is longer than ${MAX_SOURCE_LENGTH.toLocaleString("en")} characters.`);
      // A reload can leave the connections of an earlier run open.
      if (play.isProgramRunning) perform(["end"]);
      if (this.#challenge && program === undefined) {
        for await (const verdict of judge(
          this.#challenge,
          source,
          () => this.#startSandbox(),
          this.#host.createWorld,
        )) {
          this.#verdicts.push(verdict);
          this.#draw();
        }
        const passed = this.#verdicts.filter(({ failure }) => !failure).length;
        const total = this.#challenge.scenarios.length;
        this.#report(
          passed === total ? `All ${total} tests passed.` : `Test ${passed + 1} of ${total} failed.`,
          passed < total,
        );
        if (passed === total && play.step && !play.isDone) perform(["passed"]);
      } else {
        const onBlocked = (/** @type {boolean} */ isBlocked) =>
          this.#report(isBlocked ? "Waiting for Redis. Use a console, advance the clock or press Stop." : "Running…");
        await runProgram(this.#startSandbox(), source, {
          play,
          console: this.#host.selectConsole(),
          perform,
          onBlocked,
        });
        this.#report("Finished.");
      }
    } catch (error) {
      this.#report(/** @type {Error} */ (error).message, true);
    }
    this.stop();
    this.#sandboxes = [];
    this.#draw();
    (this.element.querySelector(".failed") ?? this.element.querySelector(".output, .verdicts"))?.scrollIntoView({
      block: "nearest",
    });
  }

  #startSandbox() {
    const sandbox = new Sandbox(startIsolatedWorker(this.#worker), (text) => {
      this.#output.push(text);
      this.#draw();
    });
    this.#sandboxes.push(sandbox);
    this.#report("Running…");
    return sandbox;
  }

  /** @param {string} status */
  #report(status, isError = false) {
    this.#status = status;
    this.#isError = isError;
    this.#draw();
  }

  #draw() {
    const shown = this.isRunning ? undefined : (this.#verdicts.find(({ failure }) => failure) ?? this.#verdicts[0]);
    render(
      html`<div class="toolbar">
          <button class="main" title="Ctrl+Enter" @click=${() => (this.isRunning ? this.stop() : this.run())}>${this.isRunning ? "Stop" : this.#challenge ? "Run tests" : "Run"}</button>
          <button @click=${() => this.setSource(this.#starter)}>Reset code</button>
          ${this.#replaced.length > 0 ? html`<button @click=${() => this.#showEarlier()}>Earlier code</button>` : nothing}
          <span role="status" class=${this.#isError ? "stale" : ""}>${this.#status}</span>
        </div>
        ${this.#editor.dom}
        ${this.#output.length > 0 ? html`<pre class="output" role="log" aria-label="Output" tabindex="0">${this.#output.join("\n")}</pre>` : nothing}
        ${this.#verdicts.length > 0 ? html`<ol class="verdicts">${this.#verdicts.map(verdictItem)}</ol>` : nothing}
        ${shown?.scene.messages.length ? html`<request-flow ?expanded=${Boolean(shown.failure)} .recording=${shown}></request-flow>` : nothing}
        <p class="about">${this.#challenge ? "Each test starts an empty Redis. Each call of your function has its own variables, as on separate servers." : html`<code>redis</code> is an async client of this database, and its commands appear in the console.`}
          <code>await sleep(ms)</code> waits on the simulated clock. Ctrl+Enter runs the code, and Ctrl+Space completes.</p>`,
      this.element,
    );
  }
}
