// Asks a reference server which commands and options it has.
import { KEPT, LEFT_OUT, LEFT_OUT_TOKENS } from "./differences.mjs";
import { declarations } from "./generate.mjs";
import { encode } from "./transcript.mjs";

/** Maps the name of each command that both servers know, and that is generated, to the tokens of its options. */
export async function knownCommands(theirs) {
  await theirs.open(1);
  const known = new Map();
  for (const { name } of declarations) {
    if (!KEPT.has(name) && LEFT_OUT.some(({ match }) => match.test(name))) continue;
    const info = await theirs.ask(0, encode(["COMMAND", "INFO", name]));
    if (!info.items[0].items) continue;
    const [container, subcommand] = name.split("|");
    const docs = under(await theirs.ask(0, encode(["COMMAND", "DOCS", container])), container);
    const tokens = tokensOf(subcommand ? under(under(docs, "subcommands"), name) : docs);
    for (const { token } of LEFT_OUT_TOKENS) tokens.delete(token);
    known.set(name, tokens);
  }
  return known;
}

/**
 * Collects the option tokens from a command's entry in COMMAND DOCS, which is a flat map. Options that this server's
 * version lacks are therefore absent.
 */
function tokensOf(docs, tokens = new Set()) {
  for (let i = 0; i + 1 < docs.items.length; i += 2) {
    const [name, value] = [docs.items[i].body, docs.items[i + 1]];
    if (name === "token") tokens.add(value.body.toUpperCase());
    else if (name === "arguments") for (const argument of value.items) tokensOf(argument, tokens);
  }
  return tokens;
}

/** Looks up a name in a flat map. */
const under = (map, name) => map.items[map.items.findIndex((item) => item.body === name) + 1];
