// @ts-check
// Adds the playground to the site at console/, where `cachelet serve` also has it.
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Advice, root } from "../shell.mjs";

/**
 * Adds a link to the manual to the playground's menu. `cachelet serve` has no manual, so dist/site lacks it.
 * @param {string} path
 */
function linkManual(path) {
  const page = readFileSync(path, "utf8");
  const linked = page.replace('<a href="reference.html">', '<a href="../" target="_top">Docs</a> $&');
  if (linked === page) throw new Advice("The playground's menu has no link to reference.html.");
  writeFileSync(path, linked);
}

/** @param {string} out */
export function copyPlayground(out) {
  cpSync(join(root, "dist/site"), join(out, "console"), { recursive: true });
  linkManual(join(out, "console/index.html"));
}
