// @ts-check
// Reads the command methods from the package's declarations. `Commands` declares overloads as a tuple of function types,
// and options as intersections of helper types. TypeDoc prints the first without types, and the second as `object`.
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { sectionOf } from "../commands-page.mjs";
import { Advice, root } from "../shell.mjs";

/**
 * @typedef {object} Options
 * @property {Map<string, string>} types The type of each option, by name.
 * @property {Set<string>} rules Constraints such as "at most one of `nx`, `xx`".
 *
 * @typedef {object} Method
 * @property {string} name
 * @property {string} group The title of its section in docs/commands.md.
 * @property {string} description
 * @property {string} syntax The command's syntax in Redis' notation.
 * @property {{ text: string, isAsyncOnly: boolean }[]} signatures Each is written as in an interface.
 * @property {Options} options
 * @property {Set<string>} examples
 * @property {string[]} owners The interfaces that declare it: `Commands`, `Waiting` or both.
 */

const DECLARATIONS = ["generated/commands", "engine/types", "resp/codec"];
const OPTION_PARAMETERS = ["options", "filters"];

/** @type {Record<string, string>} */
const QUANTIFIERS = { OneOf: "at most one of", ExactlyOne: "exactly one of" };

/** @param {any} node */
const textOf = (node) => node.getText().replace(/\s+/g, " ");

/** @param {any} member */
const quotedName = (member) => `\`${member.name.text}\``;

/** The top-level types of the declaration files. */
export class Declarations {
  /** @type {any} */
  #ts;
  /** @type {Map<string, any>} */
  #byName = new Map();

  /** @param {any} ts TypeScript's compiler API. */
  constructor(ts) {
    this.#ts = ts;
    for (const file of DECLARATIONS) {
      const text = readFileSync(join(root, `dist/${file}.d.ts`), "utf8");
      for (const statement of ts.createSourceFile(`${file}.d.ts`, text, ts.ScriptTarget.Latest, true).statements)
        if (statement.name) this.#byName.set(statement.name.text, statement);
    }
  }

  /**
   * Returns a type's declaration and its description.
   * @param {string} name
   */
  describe(name) {
    const node = this.#find(name);
    return { text: textOf(node).replace(/^export /, ""), description: this.#commentOf(node) };
  }

  /** @returns {Method[]} in alphabetical order */
  methods() {
    /** @type {(import("../commands-page.mjs").Command & { syntax: string })[]} */
    const table = JSON.parse(readFileSync(join(root, "js/generated/commands.json"), "utf8"));
    const commands = new Map(table.map((command) => [command.name.replace("|", " ").toUpperCase(), command]));
    /** @type {Map<string, Method>} */
    const methods = new Map();
    for (const owner of ["Commands", "Waiting"]) {
      for (const member of this.#find(owner).members) {
        const name = member.name.text;
        const method = methods.get(name) ?? this.#emptyMethod(member, commands);
        methods.set(name, method);
        method.owners.push(owner);
        this.#addOverloads(method, member, owner === "Waiting");
      }
    }
    return [...methods.values()].sort((a, b) => a.name.localeCompare(b.name, "en"));
  }

  /** @param {string} name */
  #find(name) {
    const node = this.#byName.get(name);
    if (!node)
      throw new Advice(`The API reference needs the type ${name}, which is not in ${DECLARATIONS.join(", ")}.`);
    return node;
  }

  /**
   * @param {any} node
   * @returns {string}
   */
  #commentOf(node) {
    return (this.#ts.getTextOfJSDocComment(node.jsDoc?.at(-1).comment) ?? "").replaceAll("\n", " ");
  }

  /**
   * @param {any} member Its comment ends with the name of its command.
   * @param {Map<string, import("../commands-page.mjs").Command & { syntax: string }>} commands
   * @returns {Method}
   */
  #emptyMethod(member, commands) {
    const description = this.#commentOf(member);
    const command = commands.get(/`([^`]+)`$/.exec(description)?.[1] ?? "");
    if (!command) throw new Advice(`The comment of the method ${member.name.text} does not end with its command.`);
    return {
      name: member.name.text,
      group: sectionOf(command),
      description,
      syntax: command.syntax,
      signatures: [],
      options: { types: new Map(), rules: new Set() },
      examples: new Set(),
      owners: [],
    };
  }

  /**
   * @param {Method} method
   * @param {any} member
   * @param {boolean} isAsyncOnly
   */
  #addOverloads(method, member, isAsyncOnly) {
    for (const { parameters, type } of this.#ts.isTupleTypeNode(member.type) ? member.type.elements : [member.type]) {
      const reply = textOf(type).replace(/\bB\b/g, "string");
      const result = isAsyncOnly ? `Promise<${reply}>` : reply;
      method.signatures.push({ text: `${method.name}(${parameters.map(textOf).join(", ")}): ${result};`, isAsyncOnly });
      for (const parameter of parameters) {
        if (!OPTION_PARAMETERS.includes(parameter.name.text)) continue;
        for (const rule of this.#collectOptions(parameter.type, method.options.types)) method.options.rules.add(rule);
      }
    }
    for (const tag of this.#ts.getJSDocTags(member))
      if (tag.tagName.text === "example") method.examples.add(tag.comment);
  }

  /**
   * Adds the properties of a type to `types`, and returns the rules for combining them.
   * @param {any} node
   * @param {Options["types"]} types
   * @returns {string[]}
   */
  #collectOptions(node, types) {
    const ts = this.#ts;
    /** @param {any} part */
    const collect = (part) => this.#collectOptions(part, types);
    if (ts.isParenthesizedTypeNode(node) || ts.isTypeAliasDeclaration(node)) return collect(node.type);
    if (ts.isIntersectionTypeNode(node)) return node.types.flatMap(collect);
    if (ts.isUnionTypeNode(node))
      return [`either ${node.types.map((/** @type {any} */ part) => collect(part).join(" and ")).join("; or ")}`];
    if (ts.isTypeReferenceNode(node)) {
      const quantifier = QUANTIFIERS[node.typeName.text];
      if (!quantifier) return collect(this.#find(node.typeName.text));
      const [choices] = node.typeArguments;
      collect(choices);
      return [`${quantifier} ${choices.members.map(quotedName).join(", ")}`];
    }
    // An overload narrows an option that is already known, as in `SetOptions & { get: true }`.
    /** @type {any[]} */
    const added = [...node.members].filter(
      ({ name, type }) => !types.has(name.text) && type.kind !== ts.SyntaxKind.NeverKeyword,
    );
    for (const { name, type } of added) types.set(name.text, textOf(type));
    return added.filter(({ questionToken }) => !questionToken).map(quotedName);
  }
}
