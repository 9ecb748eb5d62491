// The server whose keys offline.mjs follows.
import { open } from "cachelet";
import { createToken } from "cachelet/http";
import { serve } from "cachelet/server";

const SECRET = "a secret of at least 32 characters";

/** Calls `use({ url, token }, db)` while the server runs. */
export async function withScopedServer(use) {
  const db = await open();
  db.set("user:7:name", "Ada");
  db.set("user:7:猫", "grüße");
  db.hset("user:7:cart", { tea: 2 });
  db.call("ZADD", "user:7:scores", 1.5, "a");
  const server = await serve(db, { port: false, httpPort: 0, httpToken: SECRET });
  try {
    const token = await createToken(SECRET, { user: 7, read: ["user:7:*"], subscribe: ["news"] });
    return await use({ url: `ws://127.0.0.1:${server.http[0].port}/`, token }, db);
  } finally {
    await server.close();
    await db.close();
  }
}
