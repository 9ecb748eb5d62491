// Records a server's command metadata in tests/facts/commands.json: arity, flags, key specifications and arguments.
// Summaries are left out, because Cachelet has its own.
//
//   node tests/js/oracle/facts.mjs      regenerate the file from redis-server 7.4

import { readFileSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";
import { startRedis } from "./server.mjs";
import { Theirs } from "./sides.mjs";
import { encode } from "./transcript.mjs";

const FILE = new URL("../../facts/commands.json", import.meta.url);

/** Converts a reply frame to arrays, numbers and strings. */
const plain = (frame) => (frame.items ? frame.items.map(plain) : frame.type === ":" ? Number(frame.head) : frame.body);
const object = (list) =>
  Object.fromEntries(Array.from({ length: list.length / 2 }, (_, i) => [list[2 * i], list[2 * i + 1]]));

const sorted = (list) => [...list].sort();

function keySpec(flat) {
  const { begin_search: begin, find_keys: find, ...rest } = object(flat);
  const search = (one) => {
    const { type, spec } = object(one);
    return { type, spec: object(spec) };
  };
  return { ...rest, flags: sorted(rest.flags), begin_search: search(begin), find_keys: search(find) };
}

function argument(flat) {
  const { name, type, token, key_spec_index, since, deprecated_since, flags, arguments: inner } = object(flat);
  return {
    name,
    type,
    token,
    key_spec_index,
    since,
    deprecated_since,
    flags: flags && sorted(flags),
    arguments: inner?.map(argument),
  };
}

function command([name, arity, flags, first_key, last_key, step, acl, tips, specs, subcommands], docs) {
  const {
    since,
    group,
    complexity,
    deprecated_since,
    replaced_by,
    arguments: words,
    subcommands: inner = [],
  } = object(docs);
  const below = object(inner);
  return {
    name,
    arity,
    flags: sorted(flags),
    first_key,
    last_key,
    step,
    acl: sorted(acl),
    tips,
    key_specs: specs.map(keySpec),
    since,
    group,
    complexity,
    deprecated_since,
    replaced_by,
    arguments: words?.map(argument),
    subcommands:
      subcommands.length > 0 ? subcommands.map((one) => command(one, below[one[0]])).sort(byName) : undefined,
  };
}

const byName = (a, b) => (a.name < b.name ? -1 : 1);

/** Returns the command metadata of the server on this port, as JSON text. */
export async function factsOf(port) {
  const server = new Theirs(port);
  await server.open(1);
  const ask = async (...words) => plain(await server.ask(0, encode(words)));
  const docs = object(await ask("COMMAND", "DOCS"));
  const all = (await ask("COMMAND")).map((one) => command(one, docs[one[0]])).sort(byName);
  server.close();
  return `[\n${all.map((one) => JSON.stringify(one)).join(",\n")}\n]\n`;
}

/** Returns the recorded metadata that the tests compare against. */
export const keptFacts = () => readFileSync(FILE, "utf8");

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  const redis = await startRedis(process.env.CACHELET_REDIS_SERVER);
  writeFileSync(FILE, await factsOf(redis.port));
  await redis.stop();
}
