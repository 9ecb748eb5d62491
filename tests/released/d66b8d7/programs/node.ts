// Features added since 371eb1d for Node and Deno.
import { existsSync } from "node:fs";
import { open } from "cachelet";
import { createToken, revokeTokens } from "cachelet/http";
import { liveKey } from "cachelet/live";
import { connect, ReplyError, SignedOutError, signOut } from "cachelet/remote";
import { serve } from "cachelet/server";
import { Checks, until } from "../../371eb1d/programs/checks.js";

const SECRET = "a secret of at least 32 characters";

export async function node(revocationsFile: string): Promise<string[]> {
  const checks = new Checks();
  const db = await open();
  const server = await serve(db, { port: false, httpPort: 0, httpToken: SECRET, revocationsFile });
  const address = `127.0.0.1:${server.http[0].port}`;

  await checks.part("WebSocket with the full token", async () => {
    const client = await connect(`ws://${address}`, { token: SECRET, connectTimeout: "1m", commandTimeout: "1m" });
    checks.same("mset", await client.mset({ "user:7:name": "Ada", "cart:7": 1, "flag-a": 2 }), "OK");
    await client.close();
  });

  await checks.part("scoped tokens", async () => {
    const read = ["user:7:*", { exact: "cart:7" }, { prefix: "flag-" }];
    const token = await createToken(SECRET, { user: 7, read, subscribe: ["news"], expiresIn: "1h" });
    const client = await connect(`ws://${address}`, { token: async () => token });
    checks.same("read", await client.mget("user:7:name", "cart:7", "flag-a"), ["Ada", "1", "2"]);
    await checks.fails("another key", () => client.get("cart:77"), ReplyError, "NOPERM");
    await checks.fails("a write", () => client.set("cart:7", 2), ReplyError, "NOPERM");

    const other = await connect(`ws://${address}`, { token });
    await signOut(other);
    await checks.fails("signOut", () => other.get("cart:7"), SignedOutError);

    const name = liveKey(client, "user:7:name");
    const unsubscribe = name.subscribe(() => {});
    await until(() => name.get().data === "Ada");
    db.set("user:7:name", "Grace");
    await until(() => name.get().data === "Grace");
    await revokeTokens(SECRET, 7, `http://${address}`);
    await until(() => name.get().data === undefined);
    await checks.fails("revokeTokens", () => client.get("cart:7"), SignedOutError);
    checks.same("revocationsFile", existsSync(revocationsFile), true);
    unsubscribe();
    await client.close();

    const init = { method: "POST", headers: { authorization: `Bearer ${SECRET}` }, body: '{"user":"8"}' };
    const response = await fetch(`http://${address}/revoke-tokens`, init);
    await response.text();
    checks.same("/revoke-tokens", response.status, 200);
  });
  await server.close();
  await db.close();
  return checks.told;
}
