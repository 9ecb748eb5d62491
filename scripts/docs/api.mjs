// @ts-check
// Generates the API reference as Markdown, with TypeDoc, from the declarations that package.json exports.
import { cpSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join, posix } from "node:path";
import { Advice, filesBelow, root } from "../shell.mjs";
import { writeCommandPages } from "./command-pages.mjs";
import { importTool, WORK } from "./tools.mjs";

/** @typedef {string | null | { [condition: string]: Target }} Target */

/** An entry point with one build per runtime is documented as Node imports it. */
const CONDITIONS = ["types", "node", "default"];

/**
 * @param {Target} target
 * @returns {string | null}
 */
function resolveTarget(target) {
  if (target === null || typeof target === "string") return target;
  const condition = Object.keys(target).find((name) => CONDITIONS.includes(name));
  return condition ? resolveTarget(target[condition]) : null;
}

/** Copies the declarations for TypeDoc. The errors are exported as constants, which would hide their classes. */
function copyDeclarations() {
  rmSync(join(WORK, "dist"), { recursive: true, force: true });
  for (const file of filesBelow(join(root, "dist")))
    if (file.endsWith(".d.ts")) cpSync(join(root, "dist", file), join(WORK, "dist", file));
  const errors = join(WORK, "dist/errors/index.d.ts");
  const names = readFileSync(errors, "utf8").match(/(?<=^export declare const )\w+/gm);
  if (names) writeFileSync(errors, `export { ${names.join(", ")} } from "./classes.js";\n`);
}

/** Returns the specifier that imports each declaration file. */
function entryPoints() {
  const manifest = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  /** @type {Map<string, string>} */
  const entries = new Map();
  for (const [subpath, target] of Object.entries(manifest.exports)) {
    const types = resolveTarget(target);
    if (!types?.endsWith(".d.ts")) continue;
    const files = types.includes("*") ? readdirSync(join(root, posix.dirname(types))) : [posix.basename(types)];
    for (const file of files.filter((name) => name.endsWith(".d.ts"))) {
      const stem = posix.basename(file, ".d.ts");
      entries.set(join(WORK, types.replace("*", stem)), posix.join(manifest.name, subpath.replace("*", stem)));
    }
  }
  return entries;
}

/**
 * Every kind of client inherits hundreds of commands, which would hide its own members. It links to them instead.
 * @param {any} project
 * @param {any} typedoc
 */
function removeInheritedCommands(project, { Comment, ReflectionKind }) {
  /** @type {any[]} */
  const types = project.getReflectionsByKind(ReflectionKind.ClassOrInterface);
  const commands = types.find(({ name }) => name === "Commands");
  const names = new Set(commands.children.map((/** @type {any} */ { name }) => name));
  for (const type of types) {
    /** @type {any[]} */
    const members = type.children ?? [];
    const inherited = members.filter(({ name, inheritedFrom }) => inheritedFrom && names.has(name));
    // Other types have a few members with such names by coincidence.
    if (inherited.length < names.size / 2) continue;
    for (const member of inherited) project.removeReflection(member);
    type.comment ??= new Comment();
    type.comment.summary.push(
      { kind: "text", text: "\n\nThe methods for Redis commands are listed in " },
      { kind: "inline-tag", tag: "@link", text: commands.name, target: commands },
      { kind: "text", text: "." },
    );
  }
}

/**
 * TypeDoc attributes a member of an undocumented base class to the last class that inherits it, even to a subclass.
 * @param {any} project
 * @param {any} typedoc
 */
function removeWrongAncestors(project, { ReflectionKind }) {
  for (const type of project.getReflectionsByKind(ReflectionKind.Class)) {
    const subclasses = new Set(type.extendedBy?.map((/** @type {any} */ { reflection }) => reflection));
    for (const member of type.children ?? [])
      if (subclasses.has(member.inheritedFrom?.reflection?.parent)) delete member.inheritedFrom;
  }
}

/**
 * The reference's front page, which lists the functions of each module.
 * @param {any} project
 * @param {any} typedoc
 */
function frontPage(project, { ReflectionKind }) {
  const rows = project.children.map((/** @type {any} */ module) => {
    /** @type {any[]} */
    const exports = module.children ?? [];
    const functions = exports
      .map((each) => each.tryGetTargetReflectionDeep?.() ?? each)
      .filter((each) => each.kindOf(ReflectionKind.Function));
    const names = new Set(functions.map(({ name }) => `\`${name}\``));
    return `| [${module.name}](${module.name}/index.md) | ${[...names].join(", ")} |`;
  });
  return `# API reference

These pages are generated from the package's type declarations. The [API overview](../docs/api.md) has each module's
runtimes, main options and guide. [Commands](cachelet/interfaces/Commands.md) lists the methods for Redis commands.

| Module | Functions |
| --- | --- |
${rows.join("\n")}
`;
}

/**
 * Writes the reference into `folder`, and returns its navigation.
 * @param {string} folder
 * @returns {Promise<(import("./pages.mjs").Section & { link: string })[]>}
 */
export async function writeApi(folder) {
  const typedoc = await importTool("typedoc");
  const { Application, Converter, TSConfigReader } = typedoc;
  const markdown = await importTool("typedoc-plugin-markdown");
  copyDeclarations();
  const entries = entryPoints();
  const tsconfig = join(WORK, "tsconfig.json");
  const files = [...entries.keys(), ...["cloudflare", "wasm-modules"].map((name) => join(WORK, `dist/${name}.d.ts`))];
  writeFileSync(tsconfig, JSON.stringify({ extends: join(root, "tsconfig.json"), files, include: [] }));

  const options = {
    name: "API reference",
    tsconfig,
    plugin: [markdown.load],
    out: folder,
    readme: "none",
    entryFileName: "index",
    logLevel: "Error",
    disableSources: true,
    excludeExternals: true,
    hidePageHeader: true,
    indexFormat: "table",
    parametersFormat: "table",
    typeDeclarationFormat: "table",
    tableColumnSettings: { leftAlignHeaders: true },
    groupOrder: [
      "Functions",
      "Classes",
      "Constructors",
      "Properties",
      "Accessors",
      "Methods",
      "Interfaces",
      "*",
      "References",
    ],
    pageTitleTemplates: { member: "{name}" },
    useHTMLEncodedBrackets: true,
    sanitizeComments: true,
  };
  const app = await Application.bootstrapWithPlugins(options, [new TSConfigReader()]);
  app.converter.on(Converter.EVENT_RESOLVE_BEGIN, (/** @type {any} */ context) => {
    removeInheritedCommands(context.project, typedoc);
  });
  // The option `entryPoints` takes globs, which fail in a checkout whose path has parentheses.
  const program = typedoc.TypeScript.createProgram(files, app.options.getCompilerOptions(app.logger));
  const modules = [...entries].map(([file, displayName]) => ({
    displayName,
    program,
    sourceFile: program.getSourceFile(file),
  }));
  const project = app.converter.convert(modules);
  removeWrongAncestors(project, typedoc);
  await app.generateOutputs(project);
  writeFileSync(join(folder, "index.md"), frontPage(project, typedoc));
  if (app.logger.hasErrors()) throw new Advice("TypeDoc failed: see its message above.");
  const groups = await writeCommandPages(folder, typedoc.TypeScript);
  const links = [...entries.values()].sort().map((name) => ({ text: name, link: `/api/${name}/` }));
  return [
    { text: "Commands", link: "/api/cachelet/interfaces/Commands", items: groups },
    { text: "Modules", link: "/api/", items: links },
  ];
}
