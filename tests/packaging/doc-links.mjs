// Finds relative links and anchors in Markdown that lead nowhere.
import { posix } from "node:path";

/** Inline links and images, reference definitions, and HTML attributes. */
const LINK = /(?:\]\(|^\[[^\]]+\]: +|\b(?:src|href)=")([^\s)"]+)/gm;

/** Removes fenced code, and link syntax inside inline code. */
const prose = (markdown) =>
  markdown.replace(/^ *```.*?^ *```$/gms, "").replace(/`[^`\n]*`/g, (code) => code.replace(/[[\]()#"]/g, ""));

/** The anchors that GitHub generates for the headings of a page. */
const anchors = (markdown) =>
  [...prose(markdown).matchAll(/^#+ (.*)$/gm)].map(([, title]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N}\- _]/gu, "")
      .replaceAll(" ", "-"),
  );

/** Returns the links of `page` whose file or heading is missing. */
export function brokenLinks(page, { exists, read }) {
  const links = [...prose(read(page)).matchAll(LINK)].map(([, link]) => link);
  return links.filter((link) => {
    if (/^\w+:/.test(link)) return false;
    const [path, anchor] = link.split("#");
    const target = path ? posix.join(posix.dirname(page), path) : page;
    return !exists(target) || (anchor !== undefined && !anchors(read(target)).includes(anchor));
  });
}
