// The types of cachelet/slim. Compiled, not run, against the installed package: see tests/packaging/types.mjs. The test
// fails if a line below @ts-expect-error compiles.
import { restHandler } from "cachelet/http";
import { openSessions } from "cachelet/session";
import { loadEngine, open, openSync, type Cachelet, type AsyncClient } from "cachelet/slim";
import { openShared as openSharedSlim } from "cachelet/slim/tabs";
import { openShared } from "cachelet/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";

export async function slim(): Promise<void> {
  const db: Cachelet = await open();
  const value: string | null = db.get("a");
  const raw: Uint8Array | null = db.binary().get("a");
  const own: AsyncClient = db.asyncClient();
  const [count] = db.multi().incr("n").exec() ?? [];
  const sum = (count ?? 0) + (await own.incr("n")) + openSync().zadd("z", 1, "m");
  // @ts-expect-error streams are left out
  db.xadd("s", "*", { a: 1 });
  // @ts-expect-error scripts are left out
  db.binary().eval("return 1", []);
  // @ts-expect-error also where methods promise
  await own.xread({ s: "0" });
  // @ts-expect-error and in chains
  db.pipeline().pfadd("h", "a");
  // A slim client is accepted wherever a client is expected.
  restHandler(db, { token: value ?? String(raw) + sum });
  const shared = await openShared("app", { storage: indexedDB("app"), module: await loadEngine() });
  await shared.close();
  const slimShared = await openSharedSlim("app", { storage: indexedDB("app") });
  if (slimShared.isLeader) await slimShared.set("a", 1);
  // @ts-expect-error tabs that share the slim engine lack the same commands
  await slimShared.xadd("s", "*", { a: 1 });
  const sessions = await openSessions<{ token: string }>(slimShared);
  await sessions.signIn("ada", { data: { token: sessions.get().session?.data.token ?? "" } });
  // @ts-expect-error the data has the declared type
  await sessions.signIn("ada", { data: { token: 1 } });
  // @ts-expect-error sessions need a shared database
  await openSessions(own);
}
