// @ts-check
// <request-flow> plays a scene, with pause, step and speed controls, and lists the same events as text.
import { html, nothing, render } from "lit-html";
import { guard } from "lit-html/directives/guard.js";
import { live } from "lit-html/directives/live.js";
import { plural } from "../views/format.js";
import { diagram, legend } from "./diagram.js";
import { layOut } from "./layout.js";
import { formatTime, MAX_PLAYBACK_MS, planPlayback } from "./playback.js";
import { createScene } from "./scene.js";

/** @typedef {{ scene: import("./scene.js").Scene, isLive?: boolean }} Recording While live, it changes every second. */

const SPEEDS = [0.25, 0.5, 1, 2, 4];
const MAX_FRAME_MS = 100;
const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");
/** The chosen speed applies to every view on the page. */
let speed = 1;

export class RequestFlow extends HTMLElement {
  #scene = createScene([]);
  #size = 0;
  #playback = planPlayback(this.#scene);
  /** The size of the stage. Until it is known, a small one is assumed. */
  #stage = { width: 280, height: 0 };
  #layout = layOut(this.#playback, this.#stage.width, this.#stage.height);
  #position = 0;
  /** The position from which the scene is played. A long remainder plays faster. */
  #start = 0;
  #isPlaying = false;
  /** The value of `isPlaying` at the latest `playbackchange` event. */
  #wasPlaying = false;
  /** The learner has paused, so new traffic waits for Play or Step. */
  #isHeld = false;
  #isVisible = false;
  #isListOpen = false;
  #frame = 0;
  /** Playback waits until the view can be seen. On a phone, it is often behind the console. */
  #observer = new IntersectionObserver((entries) => {
    this.#isVisible = entries.at(-1)?.isIntersecting ?? false;
    this.#animate();
  });

  #resizer = new ResizeObserver(([{ contentRect }]) => {
    if (contentRect.width === 0) return;
    this.#stage = { width: Math.floor(contentRect.width), height: Math.floor(contentRect.height) };
    // A new layout can change the stage's minimum height, which an observer must not do in the same frame.
    requestAnimationFrame(() => {
      this.#layOut();
      this.#draw();
    });
  });

  /** Also true while the playback waits to become visible. A bubbling `playbackchange` event follows each change. */
  get isPlaying() {
    return this.#isPlaying;
  }

  /** Jumps to the end of the scene. */
  skip() {
    this.#seek(this.#playback.duration);
  }

  connectedCallback() {
    this.#observer.observe(this);
    this.#draw();
    this.#resizer.observe(/** @type {Element} */ (this.querySelector(".flow-stage")));
  }

  disconnectedCallback() {
    this.#observer.disconnect();
    this.#resizer.disconnect();
    cancelAnimationFrame(this.#frame);
  }

  /** @param {Recording} recording */
  set recording({ scene, isLive }) {
    const size = scene.messages.length + scene.notes.length;
    const isSame = scene === this.#scene;
    // Live traffic is produced faster than it plays, so the current scene finishes first.
    if (isSame ? size === this.#size : isLive && (this.#isPlaying || this.#isHeld)) return;
    this.#scene = scene;
    this.#size = size;
    const playback = (this.#playback = planPlayback(scene));
    this.#layOut();
    this.#start = playback.latest;
    if (!isSame) {
      this.#isHeld = false;
      this.#position = playback.latest;
    } else if (!this.#isHeld) this.#position = Math.max(this.#position, playback.latest);
    if (reducedMotion.matches && !this.#isHeld) this.#position = playback.duration;
    this.#isPlaying = !this.#isHeld && playback.events.length > 0 && this.#position < playback.duration;
    this.#animate();
  }

  #layOut() {
    this.#layout = layOut(this.#playback, this.#stage.width, this.#stage.height);
  }

  #animate() {
    cancelAnimationFrame(this.#frame);
    this.#draw();
    // A recording is set while the page renders, and a listener may render it again.
    if (this.#isPlaying !== this.#wasPlaying) queueMicrotask(() => this.#announce());
    if (!this.#isPlaying || !this.#isVisible) return;
    const before = performance.now();
    this.#frame = requestAnimationFrame(() => {
      const { duration } = this.#playback;
      const rate = speed * (reducedMotion.matches ? 0.5 : Math.max(1, (duration - this.#start) / MAX_PLAYBACK_MS));
      this.#position = Math.min(this.#position + rate * Math.min(performance.now() - before, MAX_FRAME_MS), duration);
      this.#isPlaying = this.#position < duration;
      this.#animate();
    });
  }

  #announce() {
    if (this.#isPlaying === this.#wasPlaying) return;
    this.#wasPlaying = this.#isPlaying;
    this.dispatchEvent(new Event("playbackchange", { bubbles: true }));
  }

  /** @param {number} position */
  #seek(position, isPlaying = false) {
    this.#position = position;
    this.#start = Math.min(this.#start, position);
    this.#isPlaying = isPlaying;
    this.#isHeld = !isPlaying && position < this.#playback.duration;
    this.#animate();
  }

  #list() {
    const { events, omitted } = this.#playback;
    return html`<ol tabindex="0" aria-label="Events in order">${events.map(({ at, text, kind }) => html`<li class=${kind}><small>${formatTime(at)}</small> <span>${text}</span></li>`)}</ol>
      <p class="about">${omitted > 0 ? `${plural(omitted, "further message")} not shown. ` : ""}Commands and replies are real. Travel times are modelled, and long waits play faster.</p>`;
  }

  #draw() {
    const playback = this.#playback;
    const layout = this.#layout;
    const { events, stops, duration } = playback;
    // With reduced motion, playing shows one still picture after another.
    const position =
      reducedMotion.matches && this.#isPlaying
        ? (stops.findLast((stop) => stop <= this.#position) ?? 0)
        : this.#position;
    const isEmpty = events.length === 0;
    const isAtEnd = position >= duration;
    const time = formatTime(playback.timeAt(position));
    const caption = isEmpty ? "Requests appear here when you send them." : (playback.eventAt(position)?.text ?? "");
    const valueOf = (/** @type {Event} */ { target }) => Number(/** @type {HTMLInputElement} */ (target).value);
    const onToggle = (/** @type {Event} */ { target }) => {
      this.#isListOpen = /** @type {HTMLDetailsElement} */ (target).open;
      this.#draw();
    };
    render(
      html`<div class="flow-stage" style=${`min-height:${layout.minHeight}px`}>${diagram(playback, layout, position)}</div>
        <p class="legend" aria-hidden="true">${guard([playback], () => legend(playback, layout))}</p>
        <div class="transport" role="group" aria-label="Playback">
          <button ?disabled=${isEmpty} @click=${() => this.#seek(isAtEnd ? 0 : position, !this.#isPlaying)}>${this.#isPlaying ? "Pause" : isAtEnd ? "Replay" : "Resume"}</button>
          <button ?disabled=${isEmpty} @click=${() => this.#seek(stops.find((stop) => stop > position) ?? stops[0])}>Step</button>
          <button aria-label="Skip to the end" ?disabled=${isEmpty} aria-disabled=${isAtEnd} @click=${() => this.skip()}>Skip</button>
          <input type="range" aria-label="Playback position" aria-valuetext=${time} max="200" ?disabled=${isEmpty} .value=${live(String(Math.round((200 * position) / (duration || 1))))} @input=${(/** @type {Event} */ event) => this.#seek((valueOf(event) * duration) / 200)} />
          <select aria-label="Playback speed" @change=${(/** @type {Event} */ event) => (speed = valueOf(event))}>${SPEEDS.map((one) => html`<option value=${one} ?selected=${one === speed}>${one}×</option>`)}</select>
        </div>
        <p class="caption" aria-live=${this.#isHeld ? "polite" : "off"}>${isEmpty ? nothing : html`<small>${time}</small>`} ${caption}</p>
        <details ?hidden=${isEmpty} .open=${this.#isListOpen} @toggle=${onToggle}><summary>${this.#scene.title || "This step"}: ${plural(events.length, "event")} as text</summary>
          ${guard([playback, this.#isListOpen], () => (this.#isListOpen ? this.#list() : nothing))}</details>`,
      this,
    );
  }
}
