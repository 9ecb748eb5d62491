// @ts-check
// The tabs that select a view of the server. On narrow screens the consoles are tabs too, and only one panel is
// visible.
const $ = (/** @type {string} */ id) => /** @type {HTMLElement} */ (document.getElementById(id));
const allTabs = () => /** @type {HTMLElement[]} */ ([...$("tabs").children]);
const viewOf = (/** @type {HTMLElement} */ tab) => tab.id.slice("tab-".length);

/** @param {string[]} views The other tabs are hidden. */
export function showTabs(views) {
  for (const tab of allTabs()) tab.hidden = !views.includes(viewOf(tab));
}

/**
 * @param {(view: string) => void} onChoose
 * @returns {(view: string, isInFront?: boolean) => void} selects a view. By default, a phone keeps showing the console
 */
export function listenToTabs(onChoose) {
  const tabs = allTabs();
  const bringToFront = (/** @type {boolean} */ isView) => document.body.classList.toggle("viewing", isView);
  const choose = (/** @type {HTMLElement} */ tab, /** @type {boolean} */ isInFront) => {
    for (const one of tabs) [one.ariaSelected, one.tabIndex] = [String(one === tab), one === tab ? 0 : -1];
    $("view").setAttribute("aria-labelledby", tab.id);
    bringToFront(isInFront);
    onChoose(viewOf(tab));
  };
  for (const tab of tabs) {
    tab.addEventListener("click", () => choose(tab, true));
    tab.addEventListener("keydown", ({ key }) => {
      const step = { ArrowRight: 1, ArrowLeft: -1 }[key];
      if (!step) return;
      const shown = tabs.filter(({ hidden }) => !hidden);
      const to = shown[(shown.indexOf(tab) + step + shown.length) % shown.length];
      choose(to, true);
      to.focus();
    });
  }
  $("consoles").addEventListener("click", () => bringToFront(false));
  return (view, isInFront = false) => choose($(`tab-${view}`), isInFront);
}
