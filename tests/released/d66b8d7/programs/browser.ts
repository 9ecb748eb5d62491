// Features added since 371eb1d for browsers. ../scenarios/offline.mjs uses the `offline` option.
import { createElement } from "react";
// @ts-ignore react-dom has no declarations of its own.
import { createRoot } from "react-dom/client";
import { loadEngine } from "cachelet";
import { useKeyState, useSession } from "cachelet/react";
import { ClosedError, openSessions, type Sessions } from "cachelet/session";
import { indexedDB } from "cachelet/storage/indexeddb";
import { openShared } from "cachelet/tabs";
import { Checks, until } from "../../371eb1d/programs/checks.js";
import { everywhere } from "./everywhere.js";

function Cart({ sessions, item }: { sessions: Sessions<string>; item: string }) {
  const { session, endReason } = useSession(sessions);
  const { data } = useKeyState(session?.db, "cart", { read: (db, key) => db.hget(key, item), deps: [item] });
  return session ? `${session.user} ${session.data} ${data}` : endReason;
}

async function page(replies: readonly unknown[], source: string): Promise<string[]> {
  const module = await loadEngine(source);
  const checks = new Checks();

  await checks.part("sessions and hooks", async () => {
    const db = await openShared("app", { module, storage: indexedDB("app") });
    const warnings: string[] = [];
    const sessions = await openSessions<string>(db, {
      idleTimeout: "2h",
      absoluteTimeout: "1h",
      warnBefore: 3_599_900,
      onWarning: ({ reason }) => warnings.push(reason),
      activityEvents: ["click"],
      cache: { prefix: "mine:" },
    });
    const session = await sessions.signIn("ada", { data: "admin" });
    await session.db.hset("cart", { tea: 1, milk: 2 });
    await session.extend();
    checks.same("cache", await session.cache.wrap("a", () => 1), 1);
    await until(() => warnings.includes("absolute"));

    const element = document.createElement("div");
    const root = createRoot(element);
    for (const [item, count] of [
      ["tea", 1],
      ["milk", 2],
    ] as const) {
      root.render(createElement(Cart, { sessions, item }));
      await until(() => element.textContent === `ada admin ${count}`);
    }
    await session.signOut();
    await until(() => element.textContent === "signed-out");
    checks.same("signOut", [session.signal.aborted, await db.exists("cart")], [true, 0]);
    await checks.fails("an ended session", () => session.db.get("cart"), ClosedError);
    root.unmount();
    sessions.close();
    await db.close();
  });
  return [...(await everywhere(replies, module)), ...checks.told];
}
Object.assign(globalThis, { page });
