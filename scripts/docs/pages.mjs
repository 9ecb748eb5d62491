// @ts-check
// Adapts README.md and docs/ to VitePress. Everything specific to the site is added here, to copies of the pages.
import { cpSync, mkdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join, posix, sep } from "node:path";
import { Advice, filesBelow, root } from "../shell.mjs";
import { withCharts } from "./charts.mjs";
import { component, parseTables, parseTranscripts, withoutCode } from "./markdown.mjs";

/** @typedef {{ text: string, items: { text: string, link: string }[] }} Section */

/** The targets of inline links and images, reference definitions and HTML attributes, without their fragments. */
const LINK_TARGET = /(?<=\]\(|^\[[^\]]+\]: +|\b(?:src|href)=")[^\s)"#]+/gm;
const IMAGE = /\.(?:png|jpe?g|gif|svg|webp)$/;

/** @param {string} path */
const read = (path) => readFileSync(join(root, path), "utf8").replaceAll("\r\n", "\n");

/**
 * Reads the table under "Documentation", which must list every page.
 * @param {string} readme
 * @param {string[]} pages
 * @returns {Section[]}
 */
export function navigation(readme, pages) {
  const table = parseTables(readme).find(({ heading }) => heading === "Documentation");
  if (!table) throw new Advice('README.md has no table under "Documentation".');
  const sections = table.rows.map(([text, ...cells]) => ({
    text,
    items: [...cells.join(" ").matchAll(/\[([^\]]+)\]\((docs\/[^)]+)\)/g)].map(([, title, path]) => ({
      text: title.replaceAll("`", ""),
      link: `/${path}`,
    })),
  }));
  const listed = sections.flatMap(({ items }) => items.map(({ link }) => link.slice(1).split("#")[0]));
  const missing = pages.filter((page) => !listed.includes(page));
  if (missing.length > 0)
    throw new Advice(`Add ${missing.join(", ")} to the table under "Documentation" in README.md.`);
  return sections.filter(({ items }) => items.length > 0);
}

/**
 * Turns the README's title and first sentence into a headline.
 * @param {string} readme
 */
function frontPage(readme) {
  const [, name, sentence, rest] = /^# (.+)\n+([^]+?\.)\s+([^]*)/.exec(readme) ?? [];
  if (!name) throw new Advice("README.md must start with a title and a sentence.");
  const description = sentence.replaceAll("\n", " ").replace(/\]\([^)]*\)|[[`*]/g, "");
  const actions = [
    { text: "Get started", link: "/docs/getting-started" },
    { text: "Playground", link: "/console/", target: "_self", theme: "alt" },
    { text: "API reference", link: "/api/", theme: "alt" },
  ];
  const frontMatter = { layout: "home", hero: { name, tagline: description, actions } };
  return { name, description, markdown: `---\n${JSON.stringify(frontMatter)}\n---\n\n${rest}` };
}

/** @param {string} markdown */
function withConsoles(markdown) {
  return parseTranscripts(markdown).reduceRight((page, { end, indent, steps }) => {
    const console = component("RedisConsole", { commands: steps.map(({ command }) => command) });
    return `${page.slice(0, end)}\n${indent}${console}\n${page.slice(end)}`;
  }, markdown);
}

/**
 * Points each relative link at the site's version of its file.
 * @param {string} page
 * @param {string} markdown
 * @param {(path: string) => string} publish Returns the site's path for a path in the repository.
 */
function withSiteLinks(page, markdown, publish) {
  const folder = posix.dirname(page);
  return [...withoutCode(markdown).matchAll(LINK_TARGET)].reduceRight((text, { 0: link, index }) => {
    if (/^\w+:/.test(link)) return text;
    const path = posix.join(folder, link);
    if (path.startsWith("../") || !statSync(join(root, path), { throwIfNoEntry: false })?.isFile())
      throw new Advice(`${page} links to ${link}, which is not a file in the repository.`);
    return `${text.slice(0, index)}./${posix.relative(folder, publish(path))}${text.slice(index + link.length)}`;
  }, markdown);
}

/** @param {string} path */
function sourceListing(path) {
  const language = posix.extname(path).replace(/^\.[cm]?(?=[jt]s$)|^\./, "") || "text";
  const fence = "`".repeat(5);
  return `---\nsearch: false\naside: false\n---\n\n# ${path}\n\n${fence}${language}\n${read(path)}\n${fence}\n`;
}

/**
 * Writes the pages into `folder`, with the files to which they link.
 * @param {string} folder
 */
export function writePages(folder) {
  const pages = filesBelow(join(root, "docs"))
    .filter((file) => file.endsWith(".md"))
    .map((file) => `docs/${file.replaceAll(sep, "/")}`);
  const readme = read("README.md");
  const sidebar = navigation(readme, pages);

  /** @type {(path: string, text: string) => string} */
  const write = (path, text) => {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), text);
    return path;
  };
  /** @param {string} path */
  const publish = (path) => {
    if (path === "README.md") return "index.md";
    if (pages.includes(path)) return path;
    if (!IMAGE.test(path)) return write(`${path.replaceAll(".", "-")}.md`, sourceListing(path));
    cpSync(join(root, path), join(folder, path));
    return path;
  };

  for (const page of pages) {
    const markdown = withConsoles(withSiteLinks(page, read(page), publish));
    // A page without sections has no outline, so its tables get that space.
    const frontMatter = /^## /m.test(markdown) ? "" : "---\naside: false\n---\n\n";
    const content = page === "docs/benchmarks.md" ? withCharts(markdown) : markdown;
    write(page, frontMatter + content);
  }
  const { name, description, markdown } = frontPage(withConsoles(withSiteLinks("README.md", readme, publish)));
  write("index.md", markdown);
  return { name, description, sidebar };
}
