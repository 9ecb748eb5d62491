// Operates the playground's Code tab.

/** Replaces the editor's code and presses Run. */
export async function startCode(page, source) {
  await page.click("#tab-code");
  await page.locator(".cm-content").press("Control+a");
  await page.keyboard.insertText(source);
  await page.keyboard.press("Control+Enter");
}

/** Also waits for the end of the run. */
export async function runCode(page, source) {
  await startCode(page, source);
  await page.locator(".workbench .main", { hasText: "Run" }).waitFor();
  const output = await page.locator(".workbench .output").allTextContents();
  return { status: await page.textContent(".workbench [role=status]"), output: output.join("") };
}

/** Runs in the page after a failed test. Lists what is hidden, overlaps or leaves the diagram. */
export function layoutFaults() {
  const faults = [];
  const verdict = document.querySelector(".failure-test");
  const { x, y } = verdict.getBoundingClientRect();
  if (!verdict.contains(document.elementFromPoint(x + 5, y + 5))) faults.push("the verdict is not in view");
  const diagram = document.querySelector(".failure .sequence");
  const frame = diagram?.getBoundingClientRect();
  const labels = [...(diagram?.querySelectorAll(".sequence-label, .sequence-lanes b, .sequence-margin > *") ?? [])];
  const boxes = labels.map((label) => label.getBoundingClientRect());
  for (const [index, box] of boxes.entries()) {
    const overlaps = (other) =>
      other.left < box.right - 1 &&
      box.left < other.right - 1 &&
      other.top < box.bottom - 1 &&
      box.top < other.bottom - 1;
    if (box.left < frame.left - 1 || box.right > frame.right + 1 || boxes.slice(0, index).some(overlaps))
      faults.push(labels[index].textContent);
  }
  return faults;
}
