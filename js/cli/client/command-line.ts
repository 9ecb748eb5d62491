// Parses the command lines of `cachelet proxy`, `import`, `export` and `healthcheck`.
//
// The strict mode of parseArgs() rejects values that start with a dash, as passwords and patterns may, and its errors quote
// arguments, which may be secrets. So the tokens are checked here.
import { parseArgs, type ParseArgsOptionsConfig } from "node:util";
import { meant } from "../nearest.js";
import { usage } from "./connection.js";

/** The options for the login and for TLS certificates, as in `cachelet cli`. */
export const CREDENTIAL_OPTIONS = {
  pass: { type: "string", short: "a" },
  user: { type: "string" },
  cacert: { type: "string" },
  cert: { type: "string" },
  key: { type: "string" },
  sni: { type: "string" },
  insecure: { type: "boolean" },
} as const;

/** All options that `connecting()` applies. */
export const CONNECTION_OPTIONS = {
  ...CREDENTIAL_OPTIONS,
  host: { type: "string", short: "h" },
  port: { type: "string", short: "p" },
  u: { type: "string" },
  s: { type: "string" },
  tls: { type: "boolean" },
} as const;

export interface CommandLine<Name> {
  /** In the order given, because later options override parts of a URL. A flag's value is empty. */
  options: { name: Name; rawName: string; value: string }[];
  /** `position` counts all arguments, starting at 1. */
  positionals: { value: string; position: number }[];
}

/** Returns the arguments, or "help" if they include `--help`. Throws a usage error for a malformed or unknown option. */
export function parseCommandLine<Config extends ParseArgsOptionsConfig>(
  command: string,
  args: readonly string[],
  config: Config,
): CommandLine<keyof Config> | "help" {
  const { values, tokens } = parseArgs({ args, options: config, strict: false, tokens: true });
  if (values["help"]) return "help";
  const known = spellingsOf(config);
  const line: CommandLine<keyof Config> = { options: [], positionals: [] };
  for (const token of tokens) {
    const position = token.index + 1;
    if (token.kind === "positional") line.positionals.push({ value: token.value, position });
    if (token.kind !== "option") continue;
    const { name, rawName, value } = token;
    // parseArgs() would read a mistyped `-host` as `-h ost`.
    const typed = rawName.startsWith("--") ? rawName : args[token.index]!;
    if (!known.includes(typed)) {
      const described = /^--?[a-z-]+$/.test(typed) ? typed + meant(typed, known) : `in argument ${position}`;
      usage(`unknown option ${described}\nSee cachelet ${command} --help`);
    }
    const takesValue = config[name]!.type === "string";
    if (takesValue && value === undefined) usage(`${rawName} requires a value`);
    if (!takesValue && value !== undefined) usage(`${rawName} does not take a value`);
    line.options.push({ name, rawName, value: value ?? "" });
  }
  return line;
}

function spellingsOf(config: ParseArgsOptionsConfig): string[] {
  const names = Object.entries(config).flatMap(([name, { short }]) => (short ? [name, short] : [name]));
  return names.map((name) => (name.length > 1 ? `--${name}` : `-${name}`));
}
