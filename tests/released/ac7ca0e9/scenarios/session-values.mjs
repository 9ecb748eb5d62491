// The offline values that connect(url, { session }) stores in a browser session's database. Runs in a page.
import { loadEngine } from "cachelet";
import { liveKey } from "cachelet/live";
import { connect } from "cachelet/remote";
import { openSessions } from "cachelet/session";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { comparison, until } from "../../05911d7/scenarios/shared.mjs";

/** The names of the keys contain the server's URL, whose port differs between runs. */
const keysOf = (url) => ({ valuesKey: `session:live:${url}`, ownerKey: `session:live-owner:${url}` });

async function withSession(use) {
  const db = await openShared("app", { module: await loadEngine("/cachelet.wasm"), storage: indexedDB("app") });
  const sessions = await openSessions(db);
  try {
    return await use(await sessions.signIn("ada"));
  } finally {
    sessions.close();
    await db.close();
  }
}

/** Follows a key, and calls `use` with its first state that has data. */
async function follow(url, options, use) {
  const remote = await connect(url, { ...options, offline: true });
  const store = liveKey(remote, "user:7:name");
  store.subscribe(() => {});
  await until(() => store.get().data !== undefined);
  try {
    return await use(store.get());
  } finally {
    await remote.close();
  }
}

const create = ({ url, token }) =>
  withSession((session) =>
    follow(url, { token, session }, async () => {
      const { valuesKey, ownerKey } = keysOf(url);
      await until(() => session.db.exists(valuesKey));
      return { values: await session.db.hgetall(valuesKey), owner: await session.db.get(ownerKey) };
    }),
  );

const verify = ({ url }, { values, owner }) =>
  withSession(async (session) => {
    const { problems, same } = comparison();
    const { valuesKey, ownerKey } = keysOf(url);
    await session.db.hset(valuesKey, values);
    await session.db.set(ownerKey, owner);
    const token = () => Promise.reject(new Error("offline"));
    await follow(url, { token, session }, ({ data, stale }) => same("offline", [data, stale], ["Ada", true]));
    return problems;
  });

window.page = (action, ...args) => ({ create, verify })[action](...args);
