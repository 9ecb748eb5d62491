// @ts-check
// Builds a scale model of the learner's design from real engines, and puts it through a traffic spike, a power failure
// or a network partition. Every finding is counted from the servers' replies.
import { Group } from "../learn/group.js";
import { plural } from "../views/format.js";
import { PERSISTENCE, TOPOLOGIES } from "./choices.js";

/** @import { Choices } from "./choices.js" */
/**
 * @typedef {{ isMet: boolean, text: string, advice: string }} Finding
 * @typedef {{ findings: Finding[], scene: import("../flow/scene.js").Scene }} Outcome
 */

/** Each command of the spike stands for this many per second. */
export const SCALE = 1000;
export const NODE_OPS_PER_SECOND = 100_000;
const NODE_FREE_BYTES = 300_000;
const PAGE = "x".repeat(20_000);
const ROUNDS = 10;
const SHOWS = 20;

/** @param {number} count */
const range = (count) => Array.from({ length: count }, (_, index) => index + 1);

class Shop {
  /** @type {{ key: string, at: number }[]} The orders that were confirmed to customers. */
  confirmed = [];
  #orders = 0;

  /**
   * @param {unknown} open
   * @param {Choices} choices
   */
  constructor(open, choices) {
    this.choices = choices;
    const config = {
      ...PERSISTENCE[choices.persistence],
      "maxmemory-policy": choices.eviction,
      "repl-backlog-size": "16kb",
    };
    /** @type {any} */
    this.group = new Group(open, { group: TOPOLOGIES[choices.topology].split(" "), config });
    this.group.lineDurationMs = 0;
    this.group.pass(1000);
    // The client loads the slot map, which is not part of the test.
    this.send("EXISTS a");
    this.group.note();
    this.group.trace.reset();
  }

  /** @returns {any[]} */
  get dataServers() {
    return this.group.servers.filter((/** @type {any} */ server) => !server.isSentinel);
  }

  /**
   * The master of a key, as a client on the healthy side of the network finds it.
   * @param {string} key
   */
  masterOf(key) {
    const { group } = this;
    if (group.isCluster) return group.ownerOf(key);
    return group.at(group.named("S1")?.call("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main")[0]) ?? group.servers[0];
  }

  /**
   * @param {string} console
   * @param {string[]} lines
   * @returns {string[]} The replies.
   */
  sendTo(console, lines) {
    const { group } = this;
    group.replies.length = 0;
    group.pipeline(console, lines);
    if (group.stateOf(console).pending?.length) group.pass(200);
    return group.replies.flatMap((/** @type {any} */ { text, node }) => (node.isNotice ? [] : [text]));
  }

  /** @param {string[]} lines */
  send(...lines) {
    return this.sendTo(this.group.isCluster ? "App" : this.masterOf("").name, lines);
  }

  /**
   * Places an order, and returns whether it was confirmed.
   * @param {string} prefix
   * @param {any} [server] The server to use instead of the current master.
   */
  order(prefix, server) {
    const key = `${prefix}:${++this.#orders}`;
    const target = server ?? this.masterOf(key);
    if (!server && target.isCut) {
      this.group.trace.transfer("Client", target.name, `SET ${key} paid`, { isBlocked: true });
      return false;
    }
    const isWritten = this.sendTo(target.name, [`SET ${key} paid`])[0] === "OK";
    const isConfirmed =
      isWritten && (this.choices.confirm === "master" || Number(this.sendTo(target.name, ["WAIT 1 100"])[0]) >= 1);
    if (isConfirmed) this.confirmed.push({ key, at: this.group.now });
    return isConfirmed;
  }

  lostOrders() {
    const replies = this.send(...this.confirmed.map(({ key }) => `GET ${key}`));
    return this.confirmed.filter((_, index) => replies[index] !== "paid");
  }

  /**
   * Two web servers each add one to an entry at the same time.
   * @param {string} type
   * @param {string} key
   * @param {string[]} names
   */
  addConcurrently(type, key, names) {
    if (type !== "string")
      return this.send(
        ...names.map((name) => (type === "hash" ? `HINCRBY ${key} ${name} 1` : `ZINCRBY ${key} 1 ${name}`)),
      );
    const copies = this.send(...names.map(() => `GET ${key}`)).map((text) =>
      text.startsWith("{") ? JSON.parse(text) : {},
    );
    return this.send(...names.map((name, index) => `SET ${key} '${JSON.stringify({ ...copies[index], [name]: 1 })}'`));
  }

  /**
   * Reads a collection, and counts the entries in the reply. Only a sorted set can return just its top entries.
   * @param {string} type
   * @param {string} key
   */
  read(type, key, top = 0) {
    const command = { hash: `HGETALL ${key}`, zset: `ZRANGE ${key} 0 ${top - 1} REV` }[type] ?? `GET ${key}`;
    return this.send(command)[0].match(/show:/g)?.length ?? 0;
  }

  /** @returns {Finding} */
  confirmations() {
    return {
      isMet: this.confirmed.length === this.#orders,
      text: `${this.confirmed.length} of ${this.#orders} orders were confirmed before the incident.`,
      advice: "WAIT can only succeed if the master has a replica.",
    };
  }
}

/**
 * @param {Shop} shop
 * @returns {Finding[]}
 */
function spike(shop) {
  const { group, choices } = shop;
  for (const _ of range(ROUNDS)) shop.order("order");
  group.pass(3000);
  for (const server of shop.dataServers)
    server.call(
      "CONFIG",
      "SET",
      "maxmemory",
      Number(/used_memory:(\d+)/.exec(server.call("INFO", "memory"))?.[1]) + NODE_FREE_BYTES,
    );
  group.trace.reset();
  const replies = range(ROUNDS).flatMap((round) => {
    const pages = range(8).map((index) => `page:${8 * round + index}`);
    const cached = shop.send(...pages.map((key) => `GET ${key}`));
    const shows = [`show:${round}`, `show:${round + ROUNDS}`];
    const written = [
      ...shop.send(...pages.filter((_, index) => cached[index] === "(nil)").map((key) => `SET ${key} ${PAGE} EX 300`)),
      ...shop.addConcurrently(choices.cart, "cart:ann", shows),
      ...shop.addConcurrently(choices.ranking, "ranking", shows),
    ];
    group.pass(1000 / ROUNDS);
    group.note();
    return written;
  });
  /** @type {import("../flow/scene.js").Scene} */
  const { messages } = group.trace.scene;
  const peak =
    SCALE *
    Math.max(
      ...shop.dataServers.map(
        ({ name }) => messages.filter(({ to, kind }) => to === name && kind === "request").length,
      ),
    );
  const rejected = replies.filter((text) => text.startsWith("OOM")).length;
  const lost = shop.lostOrders().length;
  const [items, sales, transferred] = [
    shop.read(choices.cart, "cart:ann"),
    shop.read(choices.ranking, "ranking"),
    shop.read(choices.ranking, "ranking", 3),
  ];
  const adviceFor = (/** @type {string} */ type) =>
    type === "string"
      ? "Two servers that rewrite one string overwrite each other."
      : "The rest were rejected or evicted.";
  return [
    shop.confirmations(),
    {
      isMet: peak <= NODE_OPS_PER_SECOND,
      text: `The busiest node got ${peak.toLocaleString("en")} commands a second.`,
      advice: "That is too much for one thread. Spread the keys over several masters.",
    },
    {
      isMet: rejected === 0,
      text: `${plural(rejected, "write")} failed with OOM.`,
      advice: "Let Redis evict cached pages.",
    },
    {
      isMet: lost === 0,
      text: `Eviction removed ${plural(lost, "order")}.`,
      advice: "Only the pages have a TTL. Choose a policy that spares the other keys.",
    },
    { isMet: items === SHOWS, text: `The cart has ${items} of ${SHOWS} added items.`, advice: adviceFor(choices.cart) },
    { isMet: sales === SHOWS, text: `The ranking has ${sales} of ${SHOWS} sales.`, advice: adviceFor(choices.ranking) },
    {
      isMet: transferred <= 3,
      text: `Finding the top 3 transferred ${plural(transferred, "show")}.`,
      advice: "Choose a type that keeps its members in order.",
    },
  ];
}

/**
 * @param {Shop} shop
 * @returns {Finding[]}
 */
function outage(shop) {
  const { group } = shop;
  for (const _ of range(ROUNDS)) {
    group.pass(400);
    shop.order("order");
  }
  const failedAt = group.now;
  group.trace.note({ text: "The power fails on every machine" });
  for (const server of group.servers) server.cutPower();
  group.note();
  group.pass(1000);
  for (const { name } of group.servers) group.crash("start", name);
  group.pass(5000);
  group.note();
  const lost = shop.lostOrders();
  const old = lost.filter(({ at }) => failedAt - at > 2000).length;
  return [
    shop.confirmations(),
    {
      isMet: old === 0,
      text: `The power failure lost ${plural(lost.length, "confirmed order")}, ${old} of them older than 2 seconds.`,
      advice: "Replicas lose power too, and a snapshot can be a minute old. Log every write.",
    },
  ];
}

/**
 * @param {Shop} shop
 * @returns {Finding[]}
 */
function partition(shop) {
  const { group } = shop;
  // The hash tag puts all orders of this test on the master that is cut off.
  const prefix = "{gala}";
  shop.order(prefix);
  const before = shop.confirmations();
  const isolated = shop.masterOf(prefix);
  group.run(`cut ${isolated.name}`);
  const cutAt = group.now;
  group.trace.note({ text: `One web server can still reach ${isolated.name}, and sends it three orders` });
  for (const _ of range(3)) shop.order(prefix, isolated);
  let hasResumed = false;
  while (!hasResumed && group.now - cutAt < 13_000) {
    group.run("wait 2");
    hasResumed = shop.order(prefix);
  }
  const seconds = Math.round((group.now - cutAt) / 1000);
  group.run(`join ${isolated.name}`);
  group.run(group.isCluster ? "wait 5" : "wait 20");
  const lost = shop.lostOrders().length;
  return [
    before,
    {
      isMet: hasResumed,
      text: hasResumed ? `Orders resumed after ${seconds} seconds.` : `Orders still failed after ${seconds} seconds.`,
      advice: "A failover needs a replica to promote.",
    },
    {
      isMet: lost === 0,
      text: `The partition lost ${plural(lost, "confirmed order")}.`,
      advice:
        "The isolated master replied OK, and its data was replaced later. Confirm an order only once a replica has it.",
    },
  ];
}

/** @type {Record<string, { title: string, run: (shop: Shop) => Finding[] }>} */
export const DRILLS = {
  spike: { title: "Traffic spike", run: spike },
  outage: { title: "Crash", run: outage },
  partition: { title: "Partition", run: partition },
};

/**
 * @param {unknown} open
 * @param {string} name
 * @param {Choices} choices
 * @returns {Outcome}
 */
export function runDrill(open, name, choices) {
  const shop = new Shop(open, choices);
  try {
    const { title, run } = DRILLS[name];
    const findings = run(shop);
    return { findings, scene: { ...shop.group.trace.scene, title } };
  } finally {
    shop.group.close();
  }
}
