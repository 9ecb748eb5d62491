// Renders the list of intentional differences in docs/differences.md, for `npm run generate`.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { INTENDED } from "./differences.mjs";

const path = fileURLToPath(new URL("../../../docs/differences.md", import.meta.url));
const PLACE = /(<!-- generated from tests\/js\/oracle\/differences\.mjs -->\n).*?(<!-- end -->)/s;

/** One list item per reason, with the affected commands. */
function listed() {
  const commands = new Map();
  for (const { commands: names, reason } of INTENDED) commands.set(reason, [...(commands.get(reason) ?? []), ...names]);
  const line = ([reason, names]) =>
    `- ${names.map((name) => `\`${name.toUpperCase().replace("|", " ")}\``).join(", ")}: ${reason}.\n`;
  return [...commands].map(line).join("");
}

/** The current and the regenerated text of the page. */
export function differencesPage() {
  const held = readFileSync(path, "utf8");
  if (!PLACE.test(held)) throw new Error("docs/differences.md is missing the markers around the generated list");
  return { held, fresh: held.replace(PLACE, (_, begin, end) => `${begin}${listed()}${end}`) };
}
