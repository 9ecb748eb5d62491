// A page that stays open during a deploy: a release's scoped client follows a key on a current server.
import { until } from "../../support/wait.mjs";

window.page = async (source, { url, token }) => {
  const { connect, liveKey } = await import(URL.createObjectURL(new Blob([source], { type: "text/javascript" })));
  const db = await connect(url, { token });
  const values = new Set();
  liveKey(db, "user:7:count").subscribe(({ data }) => data && values.add(data));
  const messages = [];
  await db.subscribe("news", ({ message }) => messages.push(message));
  await until("changes and messages arrive", () => values.size > 1 && messages.includes("hello"));
  const replies = [await db.get("user:7:name"), await db.get("user:8:name").catch((error) => error.code)].join();
  await db.close();
  return replies === "Ada,NOPERM" ? [] : [`replies: ${replies}`];
};
