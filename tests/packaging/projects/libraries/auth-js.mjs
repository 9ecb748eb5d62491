// Auth.js with its Upstash adapter: sign-in by an emailed link that works once, a database session, and sign-out.
import assert from "node:assert/strict";
import { Auth, skipCSRFCheck } from "@auth/core";
import { UpstashRedisAdapter } from "@auth/upstash-redis-adapter";
import { Redis } from "@upstash/redis";
import { rest } from "./server.mjs";

let link;
const config = {
  adapter: UpstashRedisAdapter(new Redis(rest)),
  providers: [{ id: "email", type: "email", name: "Email", sendVerificationRequest: ({ url }) => void (link = url) }],
  basePath: "/auth",
  secret: crypto.randomUUID(),
  trustHost: true,
  skipCSRFCheck,
};
const handle = (path, init) => Auth(new Request(new URL(path, "http://127.0.0.1/auth/"), init), config);

await handle("signin/email", { method: "POST", body: new URLSearchParams({ email: "ada@example.com" }) });
const cookies = (await handle(link)).headers.getSetCookie();
const headers = { cookie: cookies.map((cookie) => cookie.split(";")[0]).join("; ") };
const session = async () => (await handle("session", { headers })).json();
assert.equal((await session()).user.email, "ada@example.com");
assert.match((await handle(link)).headers.get("location"), /error=Verification/);
await handle("signout", { method: "POST", headers, body: new URLSearchParams() });
assert.equal(await session(), null);
