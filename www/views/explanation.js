// @ts-check
// Holds back the explanation of a solved step until the picture has shown what happened.

/** @import { Play } from "../learn/play.js" */
/** @import { RequestFlow } from "../flow/element.js" */

const reducedMotion = matchMedia("(prefers-reduced-motion: reduce)");

export class ExplanationHold {
  /** @type {RequestFlow | undefined} The picture that the explanation waits for. */
  #picture;
  /** Whether the explanation has been shown. Replaying the picture does not hide it again. */
  #isShown = false;
  #panel;
  #observer;

  /**
   * @param {HTMLElement} panel Contains the pictures.
   * @param {() => void} onRelease
   */
  constructor(panel, onRelease) {
    this.#panel = panel;
    const release = () => {
      this.#isShown = true;
      this.#waitFor(undefined);
      onRelease();
    };
    // A picture that is out of sight does not advance, so it would never finish.
    this.#observer = new IntersectionObserver((entries) => {
      if (entries.findLast(({ target }) => target === this.#picture)?.isIntersecting === false) release();
    });
    // The event can fire while the page is being drawn.
    panel.addEventListener("playbackchange", () =>
      queueMicrotask(() => {
        if (this.#picture && !this.#picture.isPlaying) release();
      }),
    );
  }

  get isHolding() {
    return this.#picture !== undefined;
  }

  /**
   * Call this after the view has been drawn.
   * @param {Play} play
   */
  update({ isDone, isClockRunning, lesson }) {
    /** @type {RequestFlow | null} */
    const picture = this.#panel.querySelector("request-flow");
    // A running clock sends traffic without end, and a challenge's picture only illustrates a verdict.
    const canWait = !this.#isShown && !reducedMotion.matches && !isClockRunning && !lesson.challenge;
    this.#waitFor(isDone && canWait && picture?.isPlaying ? picture : undefined);
    this.#isShown = isDone && !this.isHolding;
  }

  /** Lets the explanation wait again, for a picture that starts over. */
  reset() {
    this.#isShown = false;
  }

  /** Ends the animation, which releases the explanation. */
  skip() {
    this.#picture?.skip();
  }

  /** @param {RequestFlow | undefined} picture */
  #waitFor(picture) {
    if (picture === this.#picture) return;
    this.#picture = picture;
    this.#observer.disconnect();
    if (picture) this.#observer.observe(picture);
  }
}
