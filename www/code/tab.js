// @ts-check
// The part of the Code tab that is in the main bundle. It holds each lesson's draft, and loads the editor on demand.
import { html } from "lit-html";
import { draftOf, keepDraft, keepReplacedDrafts, replacedDraftsOf } from "../learn/kept.js";
import { showNotice } from "../views/notice.js";

/** @import { Assets, Host, Workbench } from "./workbench.js" */
/**
 * @typedef {object} TabOptions
 * @property {() => Promise<{ Workbench: typeof Workbench, assets: Assets }>} load
 * @property {() => void} refresh
 * @property {() => void} show Selects the tab.
 * @property {boolean} isPersistent Whether drafts are saved.
 */

const STARTER = 'await redis.set("greeting", "hello");\nconsole.log(await redis.get("greeting"));\n';

export class CodeTab {
  /** @type {Workbench | undefined} */
  workbench;
  /** @type {Map<string, string>} The drafts by lesson, for when storage is unavailable. */
  #drafts = new Map();
  /** @type {Promise<void> | undefined} */
  #loading;
  #error = "";
  #host;

  /** @param {Host & TabOptions} host */
  constructor(host) {
    this.#host = host;
  }

  /** The learner's code in the current lesson, if there is any. */
  get draft() {
    const { id } = this.#host.play().lesson;
    return this.#drafts.get(id) ?? (this.#host.isPersistent ? draftOf(id) : undefined);
  }

  /** Call this when the lesson changes. */
  close() {
    this.workbench?.close();
    this.workbench = undefined;
  }

  /**
   * Shows the tab, and optionally replaces its code, without running it.
   * @param {string} [source]
   */
  async open(source) {
    const { lesson } = this.#host.play();
    this.workbench?.stop();
    this.#host.show();
    await this.#load();
    if (lesson !== this.#host.play().lesson) return undefined;
    if (source !== undefined) this.workbench?.setSource(source);
    this.workbench?.focus();
    return this.workbench;
  }

  view() {
    if (this.workbench) return this.workbench.element;
    if (this.#error)
      return html`<p class="empty">The editor could not be loaded: ${this.#error} <button @click=${() => this.#load()}>Try again</button></p>`;
    void this.#load();
    return html`<p class="empty">Loading the editor…</p>`;
  }

  #load() {
    return (this.#loading ??= this.#createWorkbench().finally(() => {
      this.#loading = undefined;
      this.#host.refresh();
    }));
  }

  async #createWorkbench() {
    try {
      const { Workbench, assets } = await this.#host.load();
      const { id, starter = STARTER } = this.#host.play().lesson;
      let wasSaved = true;
      const onChange = (/** @type {string} */ source, /** @type {string[]} */ replaced) => {
        this.#drafts.set(id, source);
        const isSaved = !this.#host.isPersistent || (keepReplacedDrafts(id, replaced) && keepDraft(id, source));
        if (wasSaved && !isSaved)
          showNotice(
            "A reload will lose this code. It may contain a password, or the browser's storage is full or unavailable.",
          );
        wasSaved = isSaved;
      };
      const replaced = this.#host.isPersistent ? replacedDraftsOf(id) : [];
      this.workbench ??= new Workbench(this.#host, assets, {
        source: this.draft ?? starter,
        starter,
        replaced,
        onChange,
      });
      this.#error = "";
    } catch (error) {
      this.#error = /** @type {Error} */ (error).message;
    }
  }
}
