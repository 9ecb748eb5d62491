// Finds accessibility violations with axe-core, by WCAG 2.2 AA and its best practices.
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");
const TAGS = ["wcag2a", "wcag2aa", "wcag21a", "wcag21aa", "wcag22aa", "best-practice"];

/**
 * @param {import("playwright-core").Page | import("playwright-core").Frame} page
 * @param {string[]} [parts] selectors of what to look at: all of it by default
 * @returns {Promise<string[]>}
 */
export async function barriers(page, parts) {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(`${axe}; 0`);
  const violations = await page.evaluate(
    async ([runOnly, parts]) =>
      (await globalThis.axe.run(parts ?? document, { runOnly, resultTypes: ["violations"], iframes: false }))
        .violations,
    [TAGS, parts],
  );
  return violations.flatMap(({ id, nodes }) =>
    nodes.map(({ target, failureSummary }) => `${id}: ${target}: ${failureSummary}`),
  );
}
