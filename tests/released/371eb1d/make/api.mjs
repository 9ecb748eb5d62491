// Wrote types/, exports.json, programs/replies.json and programs/declared-*. See ../README.md.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { bundle } from "../../../js/released/runtimes.mjs";
import { fixture, helper, load, packageDirectory, readJson } from "../../../js/released/workspace.mjs";
import { output, write, writeJson } from "./output.mjs";

const dist = join(packageDirectory, "dist");
const read = (module) => readFileSync(join(dist, `${module}.d.ts`), "utf8").replace(/\/\*\*.*?\*\/\s*/gs, "");
const resolve = (module, path) => join(dirname(module), path).replace(/\.js$/, "");

/** Pairs of entry point and module in dist/, under an export condition. */
function entries(condition) {
  const choose = (target) =>
    typeof target !== "object" || target === null
      ? target
      : choose(Object.entries(target).find(([key]) => key === condition || key === "default")[1]);
  const adapters = readdirSync(join(dist, "storage")).flatMap((file) => /^(.*)\.js$/.exec(file)?.[1] ?? []);
  return Object.entries(readJson(join(packageDirectory, "package.json")).exports).flatMap(([name, target]) => {
    const module = /^\.\/dist\/(.*)\.js$/.exec(choose(target))?.[1];
    if (!module) return [];
    const pair = [`cachelet${name.slice(1)}`, module];
    return name.includes("*") ? adapters.map((adapter) => pair.map((part) => part.replace("*", adapter))) : [pair];
  });
}

/** The names that a module exports, except those it passes on from ioredis or redis. */
function declaredNames(module) {
  const text = read(module);
  const names = [
    ...(text.match(/(?<=^export (?:declare )?(?:class|function|const|interface|type) )\w+|(?<=^export )default/gm) ??
      []),
    ...[...text.matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(
      ([, list]) => list.match(/\w+(?=\s*(?:,|$))/g) ?? [],
    ),
    ...[...text.matchAll(/^export (?:type )?\* from "(\..*)"/gm)].flatMap(([, path]) =>
      declaredNames(resolve(module, path)),
    ),
  ];
  return [...new Set(names)].sort();
}

/**
 * Classes with private members are compared by identity. So the copies drop private members, and import these classes
 * from the current package. programs/types.ts compares the clients member by member.
 */
const FROM_CURRENT = /^(?:type )?(Cachelet|AsyncClient|Instance|Cache)\b/;

function copyDeclarations(module) {
  if (existsSync(output(`types/${module}.d.ts`))) return;
  // Instance is internal.
  const source =
    module === "database/instance"
      ? 'export type { Connection, Peer, Transport } from "./connection.js";\nexport { Instance } from "cachelet";'
      : read(module);
  const text = source
    .replace(/^\s+(?:#private;|private .*;)\n/gm, "")
    .replace(/(?<=const (?:COMMANDS|WAITING)) = ".*"/g, ": string")
    .replace("session: Session;", 'session: import("cachelet/hono").Session;')
    .replace(/^import (?:type )?\{ (.*) \} from "(\..*)";$/gm, (line, list, path) => {
      const names = list.split(", ");
      if (!names.some((name) => FROM_CURRENT.test(name))) return line;
      const main = module.startsWith("slim/") ? "cachelet/slim" : "cachelet";
      const from = (name) => (name === "Cache" ? "cachelet/cache" : FROM_CURRENT.test(name) ? main : path);
      return names.map((name) => `import { ${name} } from "${from(name)}";`).join("\n");
    });
  write(`types/${module}.d.ts`, text);
  for (const [, path] of text.matchAll(/(?:from |import ?\(?)"(\..*?\.js)"/g)) copyDeclarations(resolve(module, path));
}

const isWorkersOnly = ([entry]) => entry.startsWith("cachelet/durable-object");
const node = entries("node").filter((pair) => !isWorkersOnly(pair));
const specificTo = (condition) =>
  entries(condition).filter(([, module]) => !node.some(([, other]) => other === module));
const groups = {
  import: node,
  require: node.filter(([entry]) => !/\/(?:tabs|deno)$/.test(entry)),
  workerd: specificTo("workerd"),
  browser: specificTo("browser").filter((pair) => !isWorkersOnly(pair)),
  deno: specificTo("deno").filter((pair) => !isWorkersOnly(pair)),
};

const { exportedAmong } = await load(helper("export-names.mjs"));
const values = {};
for (const [how, pairs] of Object.entries(groups)) {
  values[how] = {};
  for (const [entry, module] of pairs) {
    values[how][entry] = await exportedAmong(declaredNames(module), how, entry);
  }
}
writeJson("exports.json", values);

const TYPE_ARGUMENTS = { KeyOptions: "<string, number>", WrapOptions: "<number>" };
/** Their results have private members. programs/types*.ts compares those member by member, and the programs call them. */
const NOMINAL = { "cachelet/deno": "openShared" };
/** Generated from the command table, and the same in every entry point that exports them. */
const commandTypes = new Set(declaredNames("generated/commands"));

rmSync(output("types"), { recursive: true, force: true });
for (const [how, file] of Object.entries({
  import: "node.ts",
  require: "node.cts",
  workerd: "workerd.ts",
  browser: "browser.ts",
})) {
  const lines = [
    "// Generated by make/api.mjs. Compiles only if the release's exports still exist and are compatible.",
  ];
  if (how !== "require")
    lines.push('import type { Accepts, Fits, Missing } from "../../05911d7/programs/compatible.js";');
  for (const [index, [entry, module]] of groups[how].entries()) {
    const names = declaredNames(module);
    lines.push("", `export type { ${names.map((name) => `${name} as ${name}${index}`).join(", ")} } from "${entry}";`);
    if (how === "require") continue;
    copyDeclarations(module);
    const [now, then] = [`now${index}`, `then${index}`];
    const functions = values[how][entry].filter((name) => /^[a-z]/.test(name) && name !== NOMINAL[entry]);
    const options = names
      .filter((name) => name.endsWith("Options") && (module === "platform/node" || !commandTypes.has(name)))
      .map((name) => name + (TYPE_ARGUMENTS[name] ?? ""));
    lines.push(
      `import type * as ${now} from "${entry}";`,
      `import type * as ${then} from "../types/${module}.js";`,
      `export type Entry${index} = [`,
      ...functions.map((name) => `  Fits<typeof ${now}.${name}, typeof ${then}.${name}>,`),
      ...options.map((name) => `  Accepts<${now}.${name}, ${then}.${name}, Missing<${now}.${name}, ${then}.${name}>>,`),
      "];",
    );
  }
  write(`programs/declared-${file}`, lines.join("\n"));
}

const calls = fixture("371eb1d/programs/calls");
writeFileSync(`${calls}.mjs`, await bundle(`${calls}.ts`, { packages: "external" }));
const replies = await (await load(`${calls}.mjs`)).callAll((db) => db);
write("programs/replies.json", `[\n${replies.map((reply) => `  ${JSON.stringify(reply)}`).join(",\n")}\n]`);
