// The IndexedDB databases of connect(url, { offline }), with the default name and a custom one. Runs in a page.
import { liveKey } from "cachelet/live";
import { connect, signOut } from "cachelet/remote";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";
import { dumpDatabases, restoreDatabases } from "./indexeddb.mjs";

/** A database's name contains the server's URL, whose port differs between runs. */
const URL_PLACEHOLDER = "<url>";
const NAMES = [true, "shared"];

const READS = [
  ["user:7:name", {}, "Ada"],
  ["user:7:猫", {}, "grüße"],
  ["user:7:missing", {}, null],
  ["user:7:cart", { read: (db, key) => db.hgetall(key) }, { tea: "2" }],
  ["user:7:scores", { read: (db, key) => Promise.all([db.zscore(key, "a"), db.zcard(key)]) }, [1.5, 1]],
];

/** Follows a key, and returns its first state with data. */
async function follow(db, key, options) {
  const store = liveKey(db, key, options);
  store.subscribe(() => {});
  await until(() => store.get().data !== undefined);
  return store.get();
}

async function create({ url, token }) {
  for (const offline of NAMES) {
    const db = await connect(url, { token, offline });
    for (const [key, options] of READS) await follow(db, key, options);
    await db.close();
  }
  return (await dumpDatabases()).replaceAll(url, URL_PLACEHOLDER);
}

async function verify({ url, token }, dump) {
  const { problems, same } = comparison();
  await restoreDatabases(dump.replaceAll(URL_PLACEHOLDER, url));
  for (const offline of NAMES) {
    const readOffline = async (when) => {
      const db = await connect(url, { token: () => Promise.reject(new Error("offline")), offline });
      for (const [key, options, expected] of READS) {
        const { data, stale } = await follow(db, key, options);
        same(`offline: ${offline}, ${when}: ${key}`, [data, stale], [expected, true]);
      }
      return db;
    };
    await (await readOffline("as released")).close();
    // A client that did not recognize the stored owner would erase the values.
    const online = await connect(url, { token, offline });
    await follow(online, "user:7:new");
    await online.close();
    await signOut(await readOffline("after connecting"));
  }
  same("databases after signOut()", await indexedDB.databases(), []);
  return problems;
}

window.page = (action, ...args) => ({ create, verify })[action](...args);
