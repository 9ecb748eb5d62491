// The tabs that select a view of the server. On narrow screens the consoles are tabs too, and only one panel is
// visible.
const $ = (id) => document.getElementById(id);

/**
 * @param {(view: string) => void} onChoose
 * @returns {(view: string, isInFront?: boolean) => void} selects a view. By default, a phone keeps showing the console
 */
export function listenToTabs(onChoose) {
  const tabs = [...$("tabs").children];
  const choose = (tab) => {
    for (const one of tabs) [one.ariaSelected, one.tabIndex] = [String(one === tab), one === tab ? 0 : -1];
    $("view").setAttribute("aria-labelledby", tab.id);
    onChoose(tab.id.slice("tab-".length));
  };
  const look = (is) => document.body.classList.toggle("looking", is);
  for (const tab of tabs) {
    tab.addEventListener("click", () => {
      choose(tab);
      look(true);
    });
    tab.addEventListener("keydown", ({ key }) => {
      const step = { ArrowRight: 1, ArrowLeft: -1 }[key];
      if (!step) return;
      const shown = tabs.filter(({ hidden }) => !hidden);
      const to = shown[(shown.indexOf(tab) + step + shown.length) % shown.length];
      choose(to);
      look(true);
      to.focus();
    });
  }
  $("consoles").addEventListener("click", () => look(false));
  return (view, isInFront = false) => {
    choose($(`tab-${view}`));
    look(isInFront);
  };
}
