// @ts-check
// Writes the API reference of the command methods, with one page for each command group. TypeDoc's pages for the same
// declarations keep their addresses and anchors, and lead to these pages.
import { existsSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Declarations } from "./command-methods.mjs";

/** @typedef {import("./command-methods.mjs").Method} Method */

/** The number of characters that fit in a code block without scrolling, in a window of 1,280 px. */
const CODE_WIDTH = 68;
const ARGUMENT_TYPES = ["Arg", "Many", "Integer", "Double", "Word", "Trim", "Int", "Reply"];

/** @param {string} group */
const fileOf = (group) => group.toLowerCase().replace("/", "").replace(" ", "-");

/**
 * The address of a method, relative to the pages of the module `cachelet`.
 * @param {Method} method
 * @param {"md" | "html"} extension
 */
const addressOf = ({ group, name }, extension) => `../../commands/${fileOf(group)}.${extension}#${name.toLowerCase()}`;

/** @param {string} code */
const fenced = (code) => `\`\`\`ts\n${code.trimEnd()}\n\`\`\``;

/** @param {string} text */
const escapeProse = (text) => text.replace(/`[^`]*`|([*<_])/g, (match, char) => (char ? `\\${char}` : match));

/** @param {string} code */
const codeCell = (code) => `\`${code.replaceAll("|", "\\|")}\``;

/** @param {string} code */
const formatted = async (code) =>
  (await import("prettier")).format(code, { parser: "typescript", printWidth: CODE_WIDTH });

/** @param {Method} method */
async function signatureBlock({ signatures }) {
  const firstAsync = signatures.find(({ isAsyncOnly }) => isAsyncOnly);
  // The keyword `function` makes the formatter and the highlighter read a declaration instead of a call.
  const lines = signatures.map((one) => `${one === firstAsync ? "// Async client only\n" : ""}function ${one.text}`);
  return fenced(await formatted(lines.join("\n")));
}

/**
 * Returns an option's keyword and the names of its values, such as `EX seconds`, which give its unit.
 * @param {string} option
 * @param {string} syntax
 */
function wordsOf(option, syntax) {
  const afterName = syntax.slice(syntax.indexOf(" "));
  return new RegExp(`(?<![\\w-])${option.toUpperCase()}(?![\\w-])( [a-z][\\w-]*)*`).exec(afterName)?.[0];
}

/** @param {Method} method */
function optionsBlocks({ options: { types, rules }, syntax }) {
  if (types.size === 0) return [];
  const rows = [...types].map(([name, type]) => {
    const words = wordsOf(name, syntax);
    return `| \`${name}\` | ${codeCell(type)} | ${words ? codeCell(words) : "None"} |`;
  });
  const table = ["| Option | Type | Redis argument |", "| --- | --- | --- |", ...rows].join("\n");
  return rules.size === 0 ? [table] : [table, [...rules].map((rule) => `Pass ${rule}.`).join(" ")];
}

/** @param {Method} method */
async function methodSection(method) {
  return [
    `## ${method.name}`,
    escapeProse(method.description),
    await signatureBlock(method),
    ...optionsBlocks(method),
    fenced([...method.examples].join("\n")),
  ].join("\n\n");
}

/**
 * @param {string} group
 * @param {Method[]} methods
 */
async function groupPage(group, methods) {
  return `# Commands: ${group}

These are the sync client's signatures. An async client returns a promise of the same reply.
See [Arguments and replies](../cachelet/interfaces/Commands.md#arguments-and-replies) for units, and for types such as \`Arg\`.

${(await Promise.all(methods.map(methodSection))).join("\n\n")}
`;
}

/**
 * Lists the members of an interface by group. Each link has the ID that TypeDoc gives the member's heading.
 * @param {string} owner
 * @param {Map<string, Method[]>} groups
 */
function memberIndex(owner, groups) {
  const rows = [...groups].flatMap(([group, methods]) => {
    const links = methods
      .filter(({ owners }) => owners.includes(owner))
      .map((method) => `<a id="${method.name.toLowerCase()}" href="${addressOf(method, "html")}">${method.name}</a>`);
    return links.length === 0 ? [] : [`| [${group}](../../commands/${fileOf(group)}.md) | ${links.join(", ")} |`];
  });
  return ["<FollowAnchor />", "", "| Group | Methods |", "| --- | --- |", ...rows].join("\n");
}

/**
 * @param {Declarations} declarations
 * @param {Map<string, Method[]>} groups
 */
async function commandsPage(declarations, groups) {
  const types = ARGUMENT_TYPES.map(async (name) => {
    const { text, description } = declarations.describe(name);
    return `### ${name}\n\n${escapeProse(description)}\n\n${fenced(await formatted(text))}`;
  });
  return `# Commands

Every client has these methods. An async client also has the [blocking commands](Waiting.md).

${memberIndex("Commands", groups)}

## Arguments and replies

The signatures show bulk string replies as \`string\`. That is the default of \`B\` in \`Commands<B>\`, and the client from
\`db.binary()\` returns a \`Uint8Array\` instead.

A \`timeout\` is in seconds, except for \`wait()\`, \`waitaof()\`, \`clientPause()\` and \`migrate()\`, where it is in milliseconds.
The stream options \`block\`, \`claim\` and \`idle\`, \`minIdleTime\`, and the \`ttl\` of \`restore()\` are in milliseconds too.
A blocking command with a \`timeout\` or \`block\` of 0 waits forever.

${(await Promise.all(types)).join("\n\n")}
`;
}

/** @param {Map<string, Method[]>} groups */
const waitingPage = (groups) => `# Waiting

Only an async client has these blocking commands. Cancel one with the [\`signal\` option](WaitOptions.md).

${memberIndex("Waiting", groups)}
`;

/**
 * @param {string} name
 * @param {Declarations} declarations
 * @param {Method} method
 */
async function optionsPage(name, declarations, method) {
  return `# ${name}

Options of [\`${method.name}()\`](${addressOf(method, "md")}), whose entry lists them with the rules for combining them.

${fenced(await formatted(declarations.describe(name).text))}
`;
}

/**
 * Adds the pages to TypeDoc's output in `folder`, and returns the links to the groups.
 * @param {string} folder
 * @param {any} ts TypeScript's compiler API.
 * @returns {Promise<{ text: string, link: string }[]>}
 */
export async function writeCommandPages(folder, ts) {
  const declarations = new Declarations(ts);
  const methods = declarations.methods();
  const groups = new Map([...Map.groupBy(methods, ({ group }) => group)].sort(([a], [b]) => a.localeCompare(b, "en")));

  mkdirSync(join(folder, "commands"));
  for (const [group, members] of groups)
    writeFileSync(join(folder, `commands/${fileOf(group)}.md`), await groupPage(group, members));
  writeFileSync(join(folder, "cachelet/interfaces/Commands.md"), await commandsPage(declarations, groups));
  writeFileSync(join(folder, "cachelet/interfaces/Waiting.md"), waitingPage(groups));
  for (const method of methods) {
    const name = `${method.name[0].toUpperCase()}${method.name.slice(1)}Options`;
    const path = join(folder, `cachelet/type-aliases/${name}.md`);
    if (existsSync(path)) writeFileSync(path, await optionsPage(name, declarations, method));
  }
  return [...groups.keys()].map((group) => ({ text: group, link: `/api/commands/${fileOf(group)}` }));
}
