// Creates and verifies stores with `maxstorage`. Runs in every runtime. A `host` represents one kind of store:
//
//   storage(name)          returns the adapter for a store
//   dump(name)             returns the store's contents as JSON
//   restore(name, dump)    writes them back
//   options                optional further options for open()
import { open } from "cachelet";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";
import { NOW } from "../../653a8b7/contents.mjs";
import { runAll } from "../../371eb1d/scenarios/data.mjs";
import { connect, contentsOf } from "../../read.mjs";
import { differences, save } from "../../steps.mjs";
import { LOG_END, LOG_START, PATCH, SNAPSHOT, UNLOAD } from "./values-data.mjs";

const CONFIG = { maxstorage: "1gb", save: "", "auto-aof-rewrite-min-size": "64mb", "enable-debug-command": "yes" };
const FORMAT_OFFSET = 13;

/** The results of ZINCRBY and HINCRBY in some groups of keys. */
const COUNTERS = [
  ["patch", 1001.5, "3"],
  ["log", 1008.5, "3"],
  ["both", 1004.5, "7"],
];

const VARIANTS = {
  plain: { loadOnDemand: false, log: [...LOG_START, ...LOG_END] },
  "on-demand": { loadOnDemand: true, log: [...LOG_START, ...LOG_END] },
  "stored-again": { loadOnDemand: true, log: [...LOG_START, UNLOAD, ...LOG_END] },
};

/** The result of the commands in a database that neither stores nor replays anything. */
export async function expectedContents() {
  const db = await open({ now: () => NOW, config: { "enable-debug-command": "yes" } });
  await runAll(connect(db), [...SNAPSHOT, ...PATCH, ...LOG_START, ...LOG_END]);
  const contents = await contentsOf(db);
  await db.close();
  return contents;
}

async function fill(db, { loadOnDemand, log }) {
  const client = connect(db);
  const snapshots = () =>
    db
      .call("INFO", "persistence")
      .match(/^(?:rdb_saves|aof_rewrites):\d+/gm)
      .join();
  await runAll(client, SNAPSHOT);
  await save(client.call);
  await runAll(client, PATCH);
  await db.durable();
  if (loadOnDemand) {
    const before = snapshots();
    db.configSet("auto-aof-rewrite-min-size", 100);
    await until(() => snapshots() !== before && !/_in_progress:1/.test(db.call("INFO", "persistence")));
    db.configSet("auto-aof-rewrite-min-size", CONFIG["auto-aof-rewrite-min-size"]);
  }
  await runAll(client, log);
  client.close();
}

/** Throws if a snapshot has absorbed the commands that the store is meant to replay. */
async function requireReplay(storage, { loadOnDemand }) {
  const { problems, same } = comparison();
  const store = await storage.open();
  const count = (pattern, text) => {
    const names = store.list("").filter((name) => pattern.test(name));
    return (
      names
        .map((name) => new TextDecoder().decode(store.get(name)))
        .join("")
        .split(text).length - 1
    );
  };
  same("format", store.get("manifest")[FORMAT_OFFSET], 7);
  same("ZINCRBY in the patch", count(/\.patch/, /ZINCRBY/i), loadOnDemand ? 2 : 0);
  same("ZINCRBY in the log", count(/^log/, /ZINCRBY/i), loadOnDemand ? 6 : 8);
  same("modified values in chunks", count(/^chunk\/[\d.]+$/, /in-(?:patch|log)/), 0);
  await store.close();
  if (problems.length > 0) throw new Error(problems.join("\n"));
}

export async function createStores(host) {
  const dumps = {};
  for (const [name, variant] of Object.entries(VARIANTS)) {
    const { loadOnDemand } = variant;
    const db = await open({ ...host.options, storage: host.storage(name), config: CONFIG, loadOnDemand });
    await fill(db, variant);
    await db.close();
    dumps[name] = await host.dump(name);
    await requireReplay(host.storage(name), variant);
  }
  return dumps;
}

async function verifyStore(host, name, loadOnDemand, contents) {
  const { problems, same } = comparison();
  const expected = structuredClone(contents);
  const reopen = async (when, change, maxstorage = CONFIG.maxstorage) => {
    const config = { ...CONFIG, maxstorage };
    const db = await open({ ...host.options, storage: host.storage(name), config, loadOnDemand });
    same(`${when}: DBSIZE`, db.dbsize(), Object.keys(expected[0]).length);
    // With `loadOnDemand`, these reads load single chunks. contentsOf() loads all the others.
    for (const [group, score, count] of COUNTERS) {
      same(
        `${when}: ${group}`,
        [db.zscore(`${group}:zset`, "count"), db.hget(`${group}:hash`, "count")],
        [score, count],
      );
    }
    problems.push(...differences(await contentsOf(db), expected).map((line) => `${when}: ${line}`));
    same(`${when}: lost`, db.recovered.lost, []);
    await change?.(connect(db));
    await db.close();
  };
  await reopen("as released", async ({ call }) => {
    for (const key of ["unchanged:list", "both:list"]) {
      await call("RPUSH", key, "new");
      expected[0][key].value.push("new");
    }
  });
  await reopen("after new writes", async ({ call }) => {
    await call(...UNLOAD);
    await save(call);
  });
  await reopen("after a new snapshot, without maxstorage", undefined, 0);
  return problems.map((line) => `${name}, ${line}`);
}

/** `modes` lists the values of `loadOnDemand` to open each store with. By default, it is opened as it was written. */
export async function verifyStores(host, dumps, contents, modes) {
  const problems = [];
  for (const variant of Object.keys(VARIANTS)) {
    for (const loadOnDemand of modes ?? [VARIANTS[variant].loadOnDemand]) {
      const name = `${variant}-opened-${loadOnDemand ? "on-demand" : "fully"}`;
      await host.restore(name, dumps[variant]);
      problems.push(...(await verifyStore(host, name, loadOnDemand, contents)));
    }
  }
  return problems;
}
