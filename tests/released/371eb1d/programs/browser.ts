// Features added since 05911d7 for browsers.
import { createElement } from "react";
// @ts-ignore react-dom has no declarations of its own.
import { createRoot } from "react-dom/client";
import { type Cleared, loadEngine, open, ReplyError } from "cachelet";
import { createCache } from "cachelet/cache";
import { useWrap, type WrapResult } from "cachelet/react";
import * as slim from "cachelet/slim/tabs";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { Checks, until } from "./checks.js";
import { everywhere } from "./everywhere.js";

const deleteStore = (name: string) =>
  new Promise((resolve) => window.indexedDB.deleteDatabase(`cachelet:${name}`).addEventListener("success", resolve));

async function page(replies: readonly unknown[], source: string): Promise<string[]> {
  const module = await loadEngine(source);
  const checks = new Checks();

  await checks.part("tabs, useWrap and wipe", async () => {
    const reasons: string[] = [];
    const onCleared = ({ reason }: Cleared) => reasons.push(reason);
    const options = { module, onCleared, cacheSize: 100, cacheBytes: "1mb", earlyReads: false };
    const join = () => openShared("app", { ...options, storage: indexedDB("app") });
    const [first, second] = [await join(), await join()];
    checks.same("isLeader", [first.isLeader, second.isLeader], [true, false]);

    const cache = createCache(second, { timeout: "1m" });
    const renders: WrapResult<number>[] = [];
    let version = 0;
    function View(): null {
      renders.push(useWrap(cache, "a", () => ++version, { ttl: "5m", initial: 0 }));
      return null;
    }
    const root = createRoot(document.createElement("div"));
    root.render(createElement(View));
    await until(() => renders.at(-1)?.data === 1);
    await renders.at(-1)!.refresh();
    await until(() => renders.at(-1)!.data === 2);
    checks.same("initial", [renders[0]!.data, renders[0]!.loading, renders[0]!.error], [0, true, undefined]);
    root.unmount();

    await second.wipe();
    await until(() => reasons.length === 2);
    checks.same("wipe", [await first.dbsize(), reasons], [0, ["wiped", "wiped"]]);
    await second.close();
    await first.close();
  });

  await checks.part("cachelet/slim/tabs", async () => {
    const db: slim.Shared = await slim.openShared("slim", { storage: indexedDB("slim") });
    checks.same("increx", [db.isLeader, await db.increx("a")], [true, [1, 1]]);
    await checks.fails("no JSON", () => db.call("JSON.GET", "a"), ReplyError, "ERR unknown command");
    await db.close();
  });

  await checks.part("ifDeleted", async () => {
    for (const [ifDeleted, expected] of [
      ["empty", [["after"], ["deleted"]]],
      ["restore", [["after", "before"], []]],
    ] as const) {
      const reasons: string[] = [];
      const storage = () => indexedDB(ifDeleted, { ifDeleted });
      let db = await open({ module, storage: storage(), onCleared: ({ reason }) => reasons.push(reason) });
      db.set("before", 1);
      await db.durable();
      await deleteStore(ifDeleted);
      await db.durable();
      db.set("after", 1);
      await db.close();
      db = await open({ module, storage: storage() });
      checks.same(ifDeleted, [db.keys("*").sort(), reasons], expected);
      await db.close();
    }
  });
  return [...(await everywhere(replies, module)), ...checks.told];
}
Object.assign(globalThis, { page });
