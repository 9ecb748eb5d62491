// @ts-check
// The dialog that asks before commands run on a real database.
import { html, nothing, render } from "lit-html";

const dialog = /** @type {HTMLDialogElement} */ (document.getElementById("confirm"));

// The Enter that entered the command may still be held down.
dialog.addEventListener("keydown", (event) => {
  if (event.repeat && (event.key === "Enter" || event.key === " ")) event.preventDefault();
});

/** Escapes invisible characters, and those that reorder the text around them. @param {string} line */
const visible = (line) => line.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (char) => `<U+${hex(char)}>`);

/** @param {string} char */
const hex = (char) => char.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0");

/** A risky command may be far down in a long list. @param {import("./risk.js").Assessment[]} commands */
function summary(commands) {
  const risky = commands.filter(({ risk }) => risk);
  if (risky.length === 0) return "The paste changes data. Its commands run in this order.";
  const names = new Set(risky.map(({ line }) => visible(line.trim().split(/\s/)[0].slice(0, 30).toUpperCase())));
  return `${risky.length} of them can be destructive: ${[...names].join(", ")}.`;
}

/**
 * Resolves with true only if the user chooses Run.
 * @param {Pick<import("./guard.js").Question, "commands"> & { console?: string }} question A view's command has no console.
 * @param {{ name: string, db?: number, tx?: boolean }} destination
 * @param {AbortSignal} signal Closes the dialog.
 * @returns {Promise<boolean>}
 */
export function askToRun({ commands, console }, { name, db, tx }, signal) {
  if (signal.aborted) return Promise.resolve(false);
  const isBatch = commands.length > 1;
  // Cancel has the focus and comes last, so neither Enter nor Tab and Enter, typed ahead, can confirm.
  render(
    html`<form method="dialog">
      <h2 id="confirm-title">Run ${isBatch ? `${commands.length} pasted commands` : "this command"} on a live database?</h2>
      <div id="confirm-details">
        <p class="destination"><b>${name}</b> ${console ? html`<span>Console ${console}${db === undefined ? "" : `, database ${db}`}${tx ? ", queued until EXEC" : ""}</span>` : nothing}</p>
        ${isBatch ? html`<p>${summary(commands)}</p>` : nothing}
        <ol class=${isBatch ? "batch" : ""} tabindex="0" aria-label="Commands">
          ${commands.map(({ line, risk }) => html`<li class=${risk ? "risky" : ""}><code>${visible(line)}</code>${risk ? html`<small>${risk}</small>` : nothing}</li>`)}
        </ol>
      </div>
      <p class="actions">
        <button class="danger" value="run">${isBatch ? `Run ${commands.length} commands` : "Run command"}</button>
        <button class="main" value="cancel" autofocus>Cancel</button>
      </p>
    </form>`,
    dialog,
  );
  const cancel = () => dialog.close("cancel");
  signal.addEventListener("abort", cancel);
  // Escape keeps the previous value.
  dialog.returnValue = "cancel";
  dialog.showModal();
  dialog.querySelector("ol")?.scrollTo(0, 0);
  return new Promise((resolve) => {
    const onClose = () => {
      signal.removeEventListener("abort", cancel);
      resolve(dialog.returnValue === "run");
    };
    dialog.addEventListener("close", onClose, { once: true });
  });
}
