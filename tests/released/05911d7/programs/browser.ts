// Features added since 653a8b7 for browsers.
import { createElement } from "react";
// @ts-ignore react-dom has no declarations of its own.
import { createRoot } from "react-dom/client";
import { loadEngine, openSync } from "cachelet";
import { openCluster } from "cachelet/cluster";
import { useKey } from "cachelet/react";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { Checks, until } from "./checks.js";
import { everywhere } from "./everywhere.js";

async function page(replies: readonly unknown[], source: string): Promise<string[]> {
  const module = await loadEngine(source);
  const checks = new Checks();

  await checks.part("openSync after loadEngine", async () => {
    const db = openSync();
    checks.same("incr", db.incr("a"), 1);
    await db.close();
  });

  await checks.part("tabs and useKey", async () => {
    const join = () => openShared("app", { module, storage: indexedDB("app") });
    const [first, second] = [await join(), await join()];
    checks.same("isLeading", [first.isLeading, second.isLeading], [true, false]);
    let subscribed = 0;
    const subscription = await second.subscribe("news", undefined, { begun: () => subscribed++ });
    await first.close();
    await until(() => second.isLeading && subscribed === 2);
    subscription.unsubscribe();

    const renders: string[] = [];
    function View(): null {
      const name: string | null | undefined = useKey(second, "name");
      const length: number | undefined = useKey(second, "list", { read: (db, key) => db.llen(key), initial: -1 });
      renders.push(`${name} ${length}`);
      return null;
    }
    const root = createRoot(document.createElement("div"));
    root.render(createElement(View));
    await until(() => renders.includes("null 0"));
    await second.multi().set("name", "ada").rpush("list", "a").exec();
    await until(() => renders.includes("ada 1"));
    checks.same("initial", renders[0], "undefined -1");
    root.unmount();
    await second.close();
  });

  await checks.part("cachelet/cluster", async () => {
    for (const count of [1, 2]) {
      const cluster = await openCluster({ workers: 2, storage: "cluster", module });
      checks.same("stored counters", [await cluster.incr("a"), await cluster.incr("b")], [count, count]);
      await cluster.close();
    }
  });
  return [...(await everywhere(replies, module)), ...checks.told];
}
Object.assign(globalThis, { page });
