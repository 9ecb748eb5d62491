// Helpers for replication tests: Cachelet and Redis servers, and clients that send random writes.
import { readFileSync } from "node:fs";
import { after } from "node:test";
import { hasMixedScores, LEFT_OUT } from "../js/oracle/differences.mjs";
import { declarations, Generator } from "../js/oracle/generate.mjs";
import { Link, servedRedis } from "../clients/_redis.mjs";
import { startServer } from "../clients/_server.mjs";
import { until } from "../support/wait.mjs";

export { until };

const text = (reply) => (reply instanceof Uint8Array ? Buffer.from(reply).toString("latin1") : String(reply));

/**
 * Returns `redis(...options)` and `cachelet(...options)`, which start servers that stop after the file's tests.
 * `program` replaces redis-server.
 */
export function served(program) {
  const { servers, redis } = servedRedis(program);
  const started = [];
  after(() => Promise.all(started.map((server) => server.stop("SIGKILL"))));
  return {
    servers,
    redis: async (...options) => named("redis", await redis(undefined, "--repl-diskless-sync-delay", 0, ...options)),
    cachelet: async (...options) => {
      const server = await startServer({ args: ["--enable-debug-command", "yes", ...options.map(String)] });
      started.push(server);
      return named("cachelet", { ...server, link: await Link.open(server.port) });
    },
  };
}

const named = (kind, server) =>
  Object.assign(server, { kind, call: (...args) => server.link.call(...args).then(text) });

/** Returns the fields of INFO replication. */
export async function standing(server) {
  const lines = (await server.call("INFO", "replication")).split("\r\n").filter((line) => line.includes(":"));
  return Object.fromEntries(lines.map((line) => [line.slice(0, line.indexOf(":")), line.slice(line.indexOf(":") + 1)]));
}

/** Makes `replica` replicate `master`, and waits until it is connected. */
export async function follow(replica, master) {
  await replica.call("REPLICAOF", "127.0.0.1", master.port);
  await connected(replica);
}

export const connected = (replica) =>
  until(
    `${replica.kind} is connected to its master`,
    async () => (await standing(replica)).master_link_status === "up",
  );

/** Waits until all servers have the first one's data. On a timeout, the error lists the differences. */
export async function settled(master, ...replicas) {
  const digest = (server) => server.call("DEBUG", "DIGEST");
  for (const replica of replicas) {
    const same = async () => (await digest(master)) === (await digest(replica));
    await until("the digests are equal", same, { timeoutMs: 20_000 }).catch(async (error) => {
      throw new Error(
        `${error.message}: ${replica.kind} behind ${master.kind}\n${(await differences(master, replica)).join("\n")}`,
      );
    });
  }
}

async function differences(master, replica) {
  const found = [];
  for (const db of [0, 1, 2]) {
    for (const server of [master, replica]) await server.call("SELECT", db);
    const keys = new Set(
      [...(await master.link.call("KEYS", "*")), ...(await replica.link.call("KEYS", "*"))].map(text),
    );
    for (const key of keys) {
      const bytes = Buffer.from(key, "latin1");
      const [a, b] = await Promise.all(
        [master, replica].map(({ link }) => link.call("DEBUG", "DIGEST-VALUE", bytes).then(String)),
      );
      if (a === b) continue;
      const values = await Promise.all([master, replica].map(({ link }) => described(link, bytes)));
      found.push(`db ${db}, ${JSON.stringify(key)}:\n  ${values.join("\n  ")}`);
    }
  }
  for (const server of [master, replica]) await server.call("SELECT", 0);
  return found.slice(0, 10);
}

/** Describes a value for an error message. For a hash, lists each field with its expiry time. */
async function described(link, key) {
  const type = text(await link.call("TYPE", key));
  const shown = async () => {
    if (type !== "hash") return [text(await link.call("DUMP", key))];
    const all = await link.call("HGETALL", key);
    const fields = Array.isArray(all) ? all.filter((_, i) => i % 2 === 0) : Object.keys(all);
    return (
      await Promise.all(
        fields.map(
          async (field) =>
            `${text(field)}=${text(await link.call("HGET", key, field))} ${await link.call("HPEXPIRETIME", key, "FIELDS", 1, field)}`,
        ),
      )
    ).sort();
  };
  return `${type} ${await link.call("PEXPIRETIME", key)} ${JSON.stringify(await shown())}`;
}

const facts = JSON.parse(readFileSync(new URL("../facts/commands.json", import.meta.url), "utf8"));
const tokensOf = (list = [], tokens = new Set()) => {
  for (const one of list) {
    if (one.token) tokens.add(one.token.toUpperCase());
    tokensOf(one.arguments, tokens);
  }
  return tokens;
};
const known = new Map(
  facts
    .flatMap((command) => [command, ...(command.subcommands ?? [])])
    .map((command) => [command.name, tokensOf(command.arguments)]),
);
const isData = ({ name, group, flags }) =>
  !["connection", "server", "pubsub", "scripting"].includes(group) &&
  !flags.includes("blocking") &&
  !LEFT_OUT.some(({ match }) => match.test(name));
const data = declarations.filter((command) => isData(command) || /^(flushdb|flushall|swapdb)$/.test(command.name));

/**
 * A seeded generator of data commands: those of Redis 7.4, or with `newer`, all whose effects 7.4 can replay. Without
 * `timedFields`, no hash field gets a TTL, because 7.4.1 does not replicate all changes to such fields. `plainNumbers`
 * leaves out hexadecimal and padded numbers, which Redis 7.4 accepts as scores and Valkey 9 rejects.
 */
export function writer(seed, { newer = false, timedFields = true, plainNumbers = false } = {}) {
  // Redis 7.4 has no equivalent of JSON, of the newer stream state, or of the options that trim around it.
  const isReplayable = ({ name, group }) => group !== "json" && !/^x(cfgset|idmprecord|nack)$/.test(name);
  const mine = data.filter(
    (command) =>
      (newer ? isReplayable(command) : known.has(command.name)) && (timedFields || !/^hp?expire/.test(command.name)),
  );
  const tokens = ({ name, arguments: list }) =>
    newer && !/^x(add|trim)$/.test(name) ? tokensOf(list) : known.get(name);
  const generator = new Generator(new Map(mine.map((command) => [command.name, tokens(command)])));
  generator.reseed(seed);
  const command = () => {
    const next = generator.command();
    return plainNumbers && next.argv.some((arg) => /^\(?(?:0x| \d)/.test(arg)) ? command() : next;
  };
  return { chance: generator.chance, command };
}

/** Redis does not replicate a BITFIELD whose writes all fail, even if it extended the string. */
const mayNotReplicate = (server, { name, argv }) =>
  server.kind === "redis" && name === "bitfield" && argv.some((arg) => /^fail$/i.test(arg));

const BATCH_SIZE = 50;

/** Sends one pipeline of commands, some of them in transactions, and sometimes selects another database. */
function writeBatch(server, link, generator) {
  const { chance } = generator;
  const replies = [];
  const send = (argv) => replies.push(link.ask(...argv.map((arg) => Buffer.from(arg, "latin1"))));
  for (let i = 0; i < BATCH_SIZE; i++) {
    const inside = chance.percent(10);
    if (chance.percent(2)) send(["SELECT", String(chance.below(3))]);
    if (inside) send(["MULTI"]);
    for (let n = inside ? chance.below(5) : 1; n > 0; n--) {
      const command = generator.command();
      if (command.name.startsWith("flush") && !chance.percent(5)) continue;
      // Lexicographic ranges are unspecified when scores differ.
      if (!hasMixedScores(command.argv) && !mayNotReplicate(server, command)) send(command.argv);
    }
    if (inside) send(["EXEC"]);
  }
  return Promise.all(replies);
}

/**
 * Sends `count` commands from each generator (one or an array), each on its own connection. The connections take turns,
 * so the seeds determine the order of the commands.
 */
export async function write(server, generators, count) {
  const clients = await Promise.all(
    [generators].flat().map(async (generator) => ({ generator, link: await Link.open(server.port) })),
  );
  for (let sent = 0; sent < count; sent += BATCH_SIZE) {
    for (const { link, generator } of clients) await writeBatch(server, link, generator);
  }
  for (const { link } of clients) link.close();
}
