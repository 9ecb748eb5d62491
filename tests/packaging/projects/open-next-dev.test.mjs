// Runs Better Auth in `next dev`, with its Durable Object in the second Worker of docs/open-next.md.
import assert from "node:assert/strict";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePort } from "../../js/ports.mjs";
import { parseExamples } from "../doc-examples.mjs";
import { readManual } from "../manual.mjs";
import { until } from "../../support/wait.mjs";
import { createSite, nextConfig, write } from "./open-next-site.mjs";
import { shell } from "./projects.test.mjs";

const MAX_ATTEMPTS = 3;
const SERVER_TIMEOUT_MS = 900_000;
const USER = { email: "ada@example.com", password: "a long password", name: "Ada" };

const folder = await createSite({ "better-auth": "1.7.30" });
const sitePort = await freePort();
const origin = `http://127.0.0.1:${sitePort}`;
// The two commands find each other through this directory. By default, all projects share one.
process.env.WRANGLER_REGISTRY_PATH = join(folder, "cache/.registry");
rmSync(join(folder, "cache"), { recursive: true, force: true });
write(folder, {
  ...parseExamples(readManual("docs/open-next.md")).projects["open-next"].files,
  "next.config.mjs": `import { initOpenNextCloudflareForDev } from "@opennextjs/cloudflare";
initOpenNextCloudflareForDev();
${nextConfig()}`,
  "app/api/auth/[...all]/route.js": `import { betterAuth } from "better-auth";
import { memoryAdapter } from "better-auth/adapters/memory";
import { authStorage } from "../../../../auth-storage.js";
const tables = (globalThis.tables ??= { user: [], account: [] });
const handle = async (request) => betterAuth({
  baseURL: "${origin}",
  secret: "u8Jq2mXv5Lr9Tz4Bn7Kc1Wd6Hs3Fy0PeAg",
  database: memoryAdapter(tables),
  secondaryStorage: authStorage(),
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: true, customRules: { "/sign-in/email": { window: 3600, max: ${MAX_ATTEMPTS} } } },
  telemetry: { enabled: false },
}).handler(request);
export const GET = (request) => handle(request).catch((error) => new Response(error + " " + error.cause, { status: 500 }));
export const POST = GET;`,
});

async function startServer(t, command, port) {
  const server = shell(folder, `npx --no-install ${command} --port ${port}`, "", SERVER_TIMEOUT_MS);
  t.after(server.end);
  const responds = () => fetch(`http://127.0.0.1:${port}/api/auth/ok`).then(Boolean, () => false);
  await Promise.race([server, until(command, responds, { timeoutMs: 300_000, intervalMs: 500 })]);
}

async function send(path, status, { body, cookie = "" }) {
  const response = await fetch(`${origin}/api/auth/${path}`, {
    ...(body && { method: "POST", body: JSON.stringify(body) }),
    headers: { cookie, origin, "content-type": "application/json" },
  });
  const text = await response.text();
  assert.equal(response.status, status, `${path}: ${text.slice(0, 2000)}`);
  return { data: JSON.parse(text), cookie: response.headers.getSetCookie()[0]?.split(";")[0] };
}

test("sessions, revocation and rate limits work in next dev", async (t) => {
  await startServer(t, "wrangler dev -c cache/wrangler.jsonc --ip 127.0.0.1 --inspector-port 0", await freePort());
  await startServer(t, "next dev --hostname 127.0.0.1", sitePort);
  const { cookie } = await send("sign-up/email", 200, { body: USER });
  assert.equal((await send("get-session", 200, { cookie })).data.user.email, USER.email);
  await send("sign-out", 200, { cookie, body: {} });
  assert.equal((await send("get-session", 200, { cookie })).data, null);
  for (const status of [...Array(MAX_ATTEMPTS).fill(401), 429])
    await send("sign-in/email", status, { body: { ...USER, password: "a wrong password" } });
});
