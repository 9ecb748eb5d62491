// The intended differences as docs/differences.md lists them. `npm run generate` writes them there anew.
import { readFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { INTENDED } from "./differences.mjs";

const path = fileURLToPath(new URL("../../../docs/differences.md", import.meta.url));
const PLACE = /(<!-- generated from tests\/js\/oracle\/differences\.mjs -->\n).*?(<!-- end -->)/s;

/** A line for each reason, with the commands that it is for. */
function listed() {
  const commands = new Map();
  for (const { commands: names, reason } of INTENDED) commands.set(reason, [...(commands.get(reason) ?? []), ...names]);
  const line = ([reason, names]) =>
    `- ${names.map((name) => `\`${name.toUpperCase().replace("|", " ")}\``).join(", ")}: ${reason}.\n`;
  return [...commands].map(line).join("");
}

/** The page as it is, and as it should be. */
export function differencesPage() {
  const held = readFileSync(path, "utf8");
  if (!PLACE.test(held)) throw new Error("docs/differences.md has no place for the generated list");
  return { held, fresh: held.replace(PLACE, (_, begin, end) => `${begin}${listed()}${end}`) };
}
