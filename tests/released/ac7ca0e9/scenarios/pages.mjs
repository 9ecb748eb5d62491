// Creates and verifies stores in which `maxstorage` has moved keys into pages. Runs in every runtime. A `host` represents
// one kind of store, as in ../../d66b8d7/scenarios/values.mjs.
import { open } from "cachelet";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";
import { runAll } from "../../371eb1d/scenarios/data.mjs";
import { connect, contentsOf } from "../../read.mjs";
import { differences, save } from "../../steps.mjs";
import { EVERY_TYPE, EXPIRED_PREFIX, SESSIONS, UNLOAD } from "./pages-data.mjs";

export const CONFIG = {
  maxstorage: "1gb",
  save: "",
  "auto-aof-rewrite-min-size": "64mb",
  "enable-debug-command": "yes",
};
export const SESSIONS_CONFIG = { maxmemory: "384kb", "maxmemory-policy": "allkeys-lru" };
const FORMAT_OFFSET = 13;

const VARIANTS = {
  plain: { loadOnDemand: false, commands: EVERY_TYPE },
  "on-demand": { loadOnDemand: true, commands: EVERY_TYPE },
  sessions: { loadOnDemand: true, commands: SESSIONS, config: SESSIONS_CONFIG },
};

/** The result of each variant's commands in a database that neither stores nor replays anything. */
export async function expectedContents() {
  const contents = {};
  for (const [name, { commands }] of Object.entries(VARIANTS)) {
    const db = await open({ config: { "enable-debug-command": "yes" } });
    await runAll(connect(db), Object.values(commands).flat());
    for (const key of db.keys(`${EXPIRED_PREFIX}*`)) db.del(key);
    contents[name] = await contentsOf(db);
    await db.close();
  }
  return contents;
}

const info = (db) => db.call("INFO", "persistence");

export async function fill(db, { loadOnDemand, commands }) {
  const client = connect(db);
  const snapshots = () => String(info(db).match(/^(?:rdb_saves|aof_rewrites):\d+/gm));
  await runAll(client, commands.snapshot);
  await save(client.call);
  await runAll(client, commands.patch);
  await db.durable();
  if (loadOnDemand) {
    const before = snapshots();
    db.configSet("auto-aof-rewrite-min-size", 100);
    await until(() => snapshots() !== before && !/_in_progress:1/.test(info(db)));
    db.configSet("auto-aof-rewrite-min-size", CONFIG["auto-aof-rewrite-min-size"]);
  }
  await runAll(client, commands.log);
  await db.durable();
  client.close();
  if (!/^stored_keys:[1-9]/m.test(info(db))) throw new Error("No key is in a page");
}

/** Throws unless the store has format 8, and a log to replay. */
async function requireFormat(storage) {
  const store = await storage.open();
  const format = store.get("manifest")[FORMAT_OFFSET];
  const logs = store.list("log/").length;
  await store.close();
  if (format !== 8 || logs === 0) throw new Error(`The store has format ${format}, and ${logs} logs`);
}

export async function createStores(host) {
  const dumps = {};
  for (const [name, variant] of Object.entries(VARIANTS)) {
    const { loadOnDemand, config } = variant;
    const db = await open({
      ...host.options,
      storage: host.storage(name),
      config: { ...CONFIG, ...config },
      loadOnDemand,
    });
    await fill(db, variant);
    await db.close();
    dumps[name] = await host.dump(name);
    await requireFormat(host.storage(name));
  }
  return dumps;
}

/** Compares an open database with the expected contents. */
export async function verifyContents(db, expected) {
  const { problems, same } = comparison();
  // A lookup depends on the stored order of the keys, whereas contentsOf() first walks the pages.
  const client = connect(db);
  for (const [key, { type }] of Object.entries(expected[0]).filter((_, index) => index % 10 === 0)) {
    same(`TYPE ${key}`, await client.call("TYPE", key), type);
  }
  client.close();
  same("an expired key", db.get(`${EXPIRED_PREFIX}0`), null);
  problems.push(...differences(await contentsOf(db), expected));
  same("lost", db.recovered.lost, []);
  // Expired keys leave their pages in the background.
  if (problems.length === 0) await until(() => db.dbsize() === Object.keys(expected[0]).length);
  return problems;
}

/** Deletes some keys and changes others, both in the database and in the expected contents. */
export async function change(db, expected) {
  const { call, close } = connect(db);
  const keys = Object.keys(expected[0]).filter((_, index) => index % 20 === 0);
  for (const [index, key] of keys.entries()) {
    if (index % 2 === 0) {
      await call("DEL", key);
      delete expected[0][key];
    } else {
      await call("SET", key, "new");
      expected[0][key] = { type: "string", encoding: "embstr", value: "new" };
    }
  }
  close();
}

async function verifyStore(host, name, options, contents) {
  const problems = [];
  const expected = structuredClone(contents);
  const reopen = async (when, config, write) => {
    const db = await open({ ...host.options, ...options, storage: host.storage(name), config });
    problems.push(...(await verifyContents(db, expected)).map((line) => `${name}, ${when}: ${line}`));
    await write?.(db);
    await db.close();
  };
  const config = { ...CONFIG, ...options.config };
  await reopen("as released", config, (db) => change(db, expected));
  await reopen("after new writes", config, async (db) => {
    const { call } = connect(db);
    await call(...UNLOAD);
    await save(call);
  });
  await reopen("after a new snapshot, without maxstorage", { ...CONFIG, maxstorage: 0 });
  return problems;
}

/** `modes` lists the values of `loadOnDemand` to open each store with. By default, it is opened as it was written. */
export async function verifyStores(host, dumps, contents, modes) {
  const problems = [];
  for (const [variant, { loadOnDemand: asWritten, config }] of Object.entries(VARIANTS)) {
    for (const loadOnDemand of modes ?? [asWritten]) {
      const name = `${variant}-opened-${loadOnDemand ? "on-demand" : "fully"}`;
      await host.restore(name, dumps[variant]);
      problems.push(...(await verifyStore(host, name, { loadOnDemand, config }, contents[variant])));
    }
  }
  return problems;
}
