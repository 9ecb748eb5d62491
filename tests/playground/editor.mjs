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
