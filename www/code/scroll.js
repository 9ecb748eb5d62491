// @ts-check
// Scrolls the Code tab. Unlike scrollIntoView(), it leaves the page, and any page that embeds it, where they are.

/**
 * @param {Element | null | undefined} element
 * @param {"start" | "center" | "nearest"} alignment `start` respects the element's scroll margin.
 */
export function reveal(element, alignment) {
  let panel = element?.parentElement;
  while (panel && getComputedStyle(panel).overflowY !== "auto") panel = panel.parentElement;
  if (!element || !panel) return;
  const box = element.getBoundingClientRect();
  const frame = panel.getBoundingClientRect();
  const start = box.top - frame.top - parseFloat(getComputedStyle(element).scrollMarginTop);
  const center = (box.top + box.bottom - frame.top - frame.bottom) / 2;
  const nearest = Math.min(start, Math.max(box.bottom - frame.bottom, 0));
  panel.scrollTop += { start, center, nearest }[alignment];
}
