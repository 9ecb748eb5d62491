import { openShared } from "cachelet/deno";
import { cache, session, type SessionEnv } from "cachelet/hono";
import { Hono } from "hono";
import { getConnInfo } from "@hono/deno";

const REQUESTS_PER_MINUTE = 30;

// Without a path, Deno opens the app's default database. That is the one to use on Deno Deploy.
const kv = await Deno.openKv(Deno.env.get("KV_PATH"));
// There is no eviction policy, because eviction would reset rate limits. Every key has a TTL instead.
const db = await openShared("app", { kv, memoryLimit: "256mb" });

const app = new Hono<SessionEnv>();

// All instances count in the same key. The window starts with the client's first request.
app.use(async (c, next) => {
  const key = `limit:${getConnInfo(c).remote.address}`;
  // exec() returns null only after WATCH.
  const [count, , secondsLeft] = (await db.multi().incr(key).expire(key, 60, { nx: true }).ttl(key).exec())!;
  if (count > REQUESTS_PER_MINUTE) return c.text("Too many requests\n", 429, { "Retry-After": String(secondsLeft) });
  await next();
});

// One instance builds the report, and all of them serve it for a minute.
app.get("/report", cache(db, { ttl: "1m" }), (c) => c.json({ id: crypto.randomUUID(), builtAt: new Date() }));

app.use(session(db, { ttl: "7d" }));

app.get("/", (c) => c.text(`Hello, ${c.var.session.get("user") ?? "guest"}\n`));

// A real application checks a password or an OAuth token here.
app.post("/sign-in", async (c) => {
  const { user } = await c.req.parseBody();
  if (typeof user !== "string" || !/^\w{1,32}$/.test(user)) return c.text("Invalid user name\n", 400);
  c.var.session.destroy(); // Start a new session, without the data of a previous user
  c.var.session.set("user", user);
  return c.text(`Signed in as ${user}\n`);
});

app.post("/sign-out", (c) => {
  c.var.session.destroy();
  return c.text("Signed out\n");
});

Deno.serve(app.fetch);
