// Builds dist/site, the playground for any static host, for `npm run site`. `npm start` serves it at /console/.
//
//   index.html               links to the other files. Those with a content hash in their name can be cached forever
//   app-*.js, app-*.css      the page, with the list of lessons
//   lessons-*.json           the text of the lessons, which the page loads when it needs it
//   group-*.js               the additional code for lessons with several servers
//   code-*.js                the editor, the challenges, and the script of the worker that runs a learner's code
//   cachelet-*.wasm          the engine. The npm package omits this copy: see js/server/pages.ts
//   server.html, server-*.js the dashboard of the server that serves the page
//   element.js               <cachelet-playground> for other pages
//   commands.json            the prompt's completions and help texts
//   reference.html …         the command reference, with replies from the engine
//   offline.js               the service worker, which caches the site for offline use
import { createHash } from "node:crypto";
import { copyFileSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { readLesson } from "../www/learn/lesson.js";
import { render } from "./reference.mjs";
import { fingerprint, root } from "./shell.mjs";

const www = join(root, "www");
const out = join(root, "dist/site");

const short = (path) => fingerprint([], [path]).slice(0, 8);

/** Writes the text of all lessons to one file. Returns its name and the table of contents. */
function writeLessons() {
  const folder = join(www, "lessons");
  const sources = readdirSync(folder)
    .filter((file) => /^\d.*\.md$/.test(file))
    .sort()
    .map((file) => [file.slice(0, -3), readFileSync(join(folder, file), "utf8")]);
  const json = JSON.stringify(sources);
  const file = `lessons-${createHash("sha256").update(json).digest("hex").slice(0, 8)}.json`;
  writeFileSync(join(out, file), json);
  const contents = sources.map(([id, text]) => {
    const { title, chapter, steps } = readLesson(id, text);
    return { id, title, chapter, steps: steps.length };
  });
  return { file, contents };
}

/** The editor's completions: each method of the client, with the summary and example of its documentation. */
function clientMethods() {
  const source = readFileSync(join(root, "js/generated/commands.ts"), "utf8");
  const documented = source.matchAll(
    /^ {3}\* ([^@\n].*?\.) .*\n {3}\* @example (?:await )?db\.(?:\w+\(\)\.)?((\w+)\(.*)/gm,
  );
  const methods = new Map(
    [...documented].map(([, summary, example, label]) => [label, `${summary}\nredis.${example}`]),
  );
  return [...methods].map(([label, info]) => ({ label, info }));
}

/** Writes dist/site and returns the paths of its files. The engine and the TypeScript must be built first. */
export async function site() {
  rmSync(out, { recursive: true, force: true });
  mkdirSync(out, { recursive: true });
  const engine = `cachelet-${short("dist/wasm/cachelet.wasm")}.wasm`;
  copyFileSync(join(root, "dist/wasm/cachelet.wasm"), join(out, engine));
  const options = {
    outdir: out,
    entryNames: "[name]-[hash]",
    bundle: true,
    minify: true,
    format: "esm",
    target: "es2025",
    metafile: true,
    absWorkingDir: root,
    logLevel: "warning",
  };
  const bundle = async (entries, define, banner = {}) => {
    const { metafile } = await build({
      ...options,
      banner,
      entryPoints: entries.map((file) => join(www, file)),
      // The site serves the wasm file itself.
      define: { ...define, "globalThis.CACHELET_INLINE": "false" },
    });
    return (name) =>
      Object.keys(metafile.outputs)
        .find((path) => metafile.outputs[path].entryPoint === `www/${name}`)
        .split("/")
        .at(-1);
  };
  // Bundled separately, because a chunk shared with the page would cost every visitor another request.
  const group = (await bundle(["group.js"], {}))("group.js");
  // The sandbox can load nothing, so the editor's bundle contains the worker's script as a string.
  const worker = await build({ ...options, entryPoints: [join(www, "code/worker.js")], format: "iife", write: false });
  const assets = { worker: worker.outputFiles[0].text, methods: clientMethods() };
  const license = readFileSync(join(root, "node_modules/@codemirror/view/LICENSE"), "utf8");
  const banner = { js: `/*! Contains CodeMirror and Lezer.\n\n${license}*/` };
  const code = (await bundle(["code.js"], { CODE_ASSETS: JSON.stringify(assets) }, banner))("code.js");
  const lessons = writeLessons();
  const made = await bundle(["app.js", "server.js", "app.css", "server/server.css"], {
    ENGINE: JSON.stringify(engine),
    GROUP: JSON.stringify(group),
    CODE: JSON.stringify(code),
    LESSONS: JSON.stringify(lessons.contents),
    LESSON_TEXT: JSON.stringify(lessons.file),
  });
  const named = (page) =>
    readFileSync(join(www, page), "utf8").replace(
      /(?<==")(?:app\.css|app\.js|server\.js|server\/server\.css)(?=")/g,
      made,
    );
  const commands = JSON.parse(readFileSync(join(root, "js/generated/commands.json"), "utf8"));
  writeFileSync(
    join(out, "commands.json"),
    JSON.stringify(commands.map(({ name, summary, syntax, since, cost }) => ({ name, summary, syntax, since, cost }))),
  );
  const preload = `<link rel="preload" as="fetch" type="application/wasm" crossorigin href="${engine}" />`;
  writeFileSync(join(out, "index.html"), named("index.html").replace("  </head>", `    ${preload}\n  </head>`));
  writeFileSync(join(out, "server.html"), named("server.html"));
  for (const file of ["base.css", "element.js", "reference.css", "reference.js"])
    copyFileSync(join(www, file), join(out, file));
  writeFileSync(join(out, "reference.html"), await render());
  const files = readdirSync(out).filter((file) => file !== "offline.js");
  const version = fingerprint(
    [],
    files.map((file) => `dist/site/${file}`),
  ).slice(0, 12);
  const serviceWorker = readFileSync(join(www, "offline.js"), "utf8");
  writeFileSync(
    join(out, "offline.js"),
    `const VERSION = "${version}";\nconst FILES = ${JSON.stringify(["./", ...files.filter((file) => file !== "index.html")])};\n${serviceWorker}`,
  );
  return [...files, "offline.js"].map((file) => `dist/site/${file}`);
}
