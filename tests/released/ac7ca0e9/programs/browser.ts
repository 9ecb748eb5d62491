// Features added since d66b8d7 for browsers. ../scenarios/session-values.mjs uses the `session` option of connect().
import { createElement } from "react";
// @ts-ignore react-dom has no declarations of its own.
import { createRoot } from "react-dom/client";
import { loadEngine } from "cachelet";
import { useWritableKey } from "cachelet/react";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openSharedLazy, type Shared } from "cachelet/tabs";
import { Checks, until } from "../../371eb1d/programs/checks.js";
import { everywhere } from "./everywhere.js";

function Note({ db }: { db: Shared }) {
  const [note, setNote] = useWritableKey(db, "note");
  return createElement("button", { onClick: () => setNote(`${note}!`) }, note);
}

async function page(replies: readonly unknown[], source: string): Promise<string[]> {
  const module = await loadEngine(source);
  const checks = new Checks();

  await checks.part("openSharedLazy and useWritableKey", async () => {
    const db = await openSharedLazy("app", { module, storage: indexedDB("app") });
    checks.same("commands", await Promise.all([db.set("note", "a"), db.get("note")]), ["OK", "a"]);

    const element = document.createElement("div");
    const root = createRoot(element);
    root.render(createElement(Note, { db }));
    await until(() => element.textContent === "a");
    element.querySelector("button")!.click();
    await until(async () => element.textContent === "a!" && (await db.get("note")) === "a!");
    root.unmount();
    await db.close();
  });
  return [...(await everywhere(replies, module)), ...checks.told];
}
Object.assign(globalThis, { page });
