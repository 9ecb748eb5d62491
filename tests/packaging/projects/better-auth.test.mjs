// Runs Better Auth in two isolates of workerd, on one Durable Object and on a cluster. Users are stored in D1.
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { root } from "../../../scripts/shell.mjs";
import { until } from "../../support/wait.mjs";
import { bundleWorker, startWorker } from "../../support/workerd.mjs";
import { install, shell } from "./projects.test.mjs";

const MAX_ATTEMPTS = 10;
const PASSWORD = "a long password";

const source = `
import { env } from "cloudflare:workers";
import { betterAuth } from "better-auth";
import { getMigrations } from "better-auth/db/migration";
import { oneTimeToken } from "better-auth/plugins/one-time-token";
import { betterAuthStorage } from "cachelet/cache";
import { cacheletClient, CacheletObject, cluster } from "cachelet/durable-object";

export class Cache extends CacheletObject {}

const readCache = { maxStale: "1h" };
const db = env.KIND === "object"
  ? cacheletClient(env.CACHE, "auth", { readCache })
  : cluster(env.CACHE, { shards: 3, readCache, locationHint: "weur", readFrom: "apac", maxStale: "1h" });

const options = {
  baseURL: "http://127.0.0.1",
  secret: "u8Jq2mXv5Lr9Tz4Bn7Kc1Wd6Hs3Fy0PeAg",
  database: env.USERS,
  secondaryStorage: betterAuthStorage(db),
  emailAndPassword: { enabled: true },
  rateLimit: { enabled: true, customRules: { "/sign-in/email": { window: 3600, max: ${MAX_ATTEMPTS} } } },
  advanced: { ipAddress: { ipAddressHeaders: ["cf-connecting-ip"] } },
  plugins: [oneTimeToken()],
  telemetry: { enabled: false },
  logger: { level: "error" },
};
const auth = betterAuth(options);

const controls = {
  "/migrate": async () => (await getMigrations(options)).runMigrations(),
  "/call": (args) => db.call(...args),
  "/reshard": (shards) => db.reshard(shards),
  "/status": () => db.status(),
};

export default {
  async fetch(request) {
    const control = controls[new URL(request.url).pathname];
    const response = control ? control(await request.json()).then((value = null) => Response.json(value)) : auth.handler(request);
    return response.catch((error) => Response.json(error + " " + error.cause, { status: 500 }));
  },
};`;

const folder = mkdtempSync(join(tmpdir(), "cachelet-better-auth-"));
after(() => rmSync(folder, { recursive: true, force: true }));
writeFileSync(join(folder, "package.json"), JSON.stringify({ private: true, type: "module" }));
await install(folder, { "better-auth": "1.7.30" });
const bundle = await bundleWorker(source, { directory: folder });

test("the storage has Better Auth's type", async () => {
  writeFileSync(
    join(folder, "types.ts"),
    `import { betterAuth } from "better-auth";
import { open } from "cachelet";
import { betterAuthStorage } from "cachelet/cache";
import { open as openSlim } from "cachelet/slim";
betterAuth({ secondaryStorage: betterAuthStorage(await open()) });
betterAuth({ secondaryStorage: betterAuthStorage(await openSlim()) });`,
  );
  const tsc = join(root, "node_modules/typescript/bin/tsc");
  assert.equal(await shell(folder, `node "${tsc}" --strict --noEmit --skipLibCheck --module nodenext types.ts`), "");
});

const start = (kind) =>
  startWorker(bundle, {
    resourcePersistencePath: join(folder, kind),
    workers: ["a", "b"].map((name) => ({
      name,
      routes: [`${name}/*`],
      bindings: { KIND: kind },
      d1Databases: { USERS: "users" },
      durableObjects: { CACHE: name === "a" ? "Cache" : { className: "Cache", scriptName: "a" } },
    })),
  });

/** Sends concurrent requests to both isolates, and counts the responses by status. */
async function countStatuses(length, request) {
  const counts = {};
  for (const { status } of await Promise.all(Array.from({ length }, (_, at) => request("ab"[at % 2]))))
    counts[status] = (counts[status] ?? 0) + 1;
  return counts;
}

for (const kind of ["object", "cluster"]) {
  test(kind, async (t) => {
    let workerd = start(kind);
    t.after(() => workerd.dispose());
    let users = 0;

    async function send(isolate, path, { body, cookie = "" }) {
      const response = await workerd.dispatchFetch(`http://${isolate}${path}`, {
        method: body ? "POST" : "GET",
        body: JSON.stringify(body),
        // Each user has an address, and so rate limits, of their own.
        headers: {
          cookie,
          origin: "http://127.0.0.1",
          "content-type": "application/json",
          "cf-connecting-ip": `192.0.2.${users}`,
        },
      });
      const text = await response.text();
      return {
        status: response.status,
        data: text && JSON.parse(text),
        cookie: response.headers.getSetCookie()[0]?.split(";")[0],
      };
    }

    async function ok(isolate, path, request) {
      const response = await send(isolate, path, request);
      assert.equal(response.status, 200, JSON.stringify(response.data));
      return response;
    }

    const call = async (isolate, ...body) => (await ok(isolate, "/call", { body })).data;
    const post = (path, { cookie }, body = {}) => ok("a", `/api/auth/${path}`, { cookie, body });
    const userOf = async ({ cookie }) => (await ok("b", "/api/auth/get-session", { cookie })).data?.user.email ?? null;

    /** Creates a user with two sessions. */
    async function signIn() {
      const email = `user${++users}@example.com`;
      const first = await post("sign-up/email", {}, { email, password: PASSWORD, name: "Ada" });
      const second = await post("sign-in/email", {}, { email, password: PASSWORD });
      assert.deepEqual([await userOf(first), await userOf(second)], [email, email]);
      return { email, first, second };
    }

    await ok("a", "/migrate", { body: {} });

    await t.test("another isolate refuses a revoked session at once, although its GET is stale", async () => {
      const { email, first, second } = await signIn();
      const { token } = second.data;
      await call("b", "GET", `better-auth:${token}`);
      await post("revoke-session", first, { token });
      assert.equal(JSON.parse(await call("b", "GET", `better-auth:${token}`)).user.email, email);
      assert.equal((await send("b", "/api/auth/list-sessions", second)).status, 401);
      assert.deepEqual([await userOf(first), await userOf(second)], [email, null]);
      await post("sign-out", first);
      assert.equal(await userOf(first), null);
    });

    await t.test("the rate limit is exact under 200 concurrent attempts", async () => {
      const { email } = await signIn();
      users++;
      const attempt = (isolate) =>
        send(isolate, "/api/auth/sign-in/email", { body: { email, password: "a wrong password" } });
      assert.deepEqual(await countStatuses(200, attempt), { 401: MAX_ATTEMPTS, 429: 200 - MAX_ATTEMPTS });
      assert.equal(await call("a", "GET", `better-auth:192.0.2.${users}|/sign-in/email`), "200");
    });

    await t.test("one of 20 concurrent requests redeems a one-time token", async () => {
      const { data: body } = await ok("a", "/api/auth/one-time-token/generate", (await signIn()).first);
      const redeem = (isolate) => send(isolate, "/api/auth/one-time-token/verify", { body });
      assert.deepEqual(await countStatuses(20, redeem), { 200: 1, 400: 19 });
    });

    await t.test(
      `sessions and revocations survive a restart${kind === "cluster" ? " and a reshard" : ""}`,
      async () => {
        const { email, first, second } = await signIn();
        await post("revoke-other-sessions", first);
        if (kind === "cluster") {
          await ok("a", "/reshard", { body: 5 });
          await until(async () => (await ok("a", "/status", { body: {} })).data.moves.length === 0);
        }
        await workerd.dispose();
        workerd = start(kind);
        assert.deepEqual([await userOf(first), await userOf(second)], [email, null]);
      },
    );

    await t.test("losing keys, as eviction does, defeats revocation", async () => {
      const { email, first, second } = await signIn();
      const { id } = first.data.user;
      assert.equal(await call("a", "DEL", `better-auth:active-sessions-${id}`), 1);
      await post("revoke-other-sessions", first);
      assert.equal(await userOf(second), email);
      await post("revoke-sessions", first);
      assert.equal(await userOf(second), null);
      assert.equal(await call("a", "DEL", `better-auth:revoked-sessions-before-${id}`), 1);
      assert.equal(await userOf(second), email);
    });

    await t.test("a full database fails requests instead of lifting the rate limit", async () => {
      const { email, first } = await signIn();
      await call("a", "CONFIG", "SET", "maxmemory", 1);
      const { status, data } = await send("b", "/api/auth/sign-in/email", { body: { email, password: PASSWORD } });
      assert.equal(status, 500);
      assert.match(data, /OOM/);
      await call("a", "CONFIG", "SET", "maxmemory", 0);
      assert.equal(await userOf(first), email);
    });
  });
}
