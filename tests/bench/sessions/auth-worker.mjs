// The Worker of better-auth.mjs. It is given Better Auth's functions, which the repository does not depend on.
import { env } from "cloudflare:workers";
import { betterAuthStorage } from "cachelet/cache";
import { cacheletClient } from "cachelet/durable-object";
import { hash } from "./data.mjs";
import { actions, Stored } from "./worker.mjs";

export { default } from "./worker.mjs";

const ORIGIN = "http://127.0.0.1";
const SECRET = "u8Jq2mXv5Lr9Tz4Bn7Kc1Wd6Hs3Fy0PeAg";
const PASSWORD = "a long password";

/** Has the length of Better Auth's IDs and tokens. */
const idOf = (number) =>
  [0, 1, 2, 3]
    .map((part) =>
      hash(4 * number + part)
        .toString(16)
        .padStart(8, "0"),
    )
    .join("");
const tokenOf = (user) => idOf(2 * user);
const userIdOf = (user) => idOf(2 * user + 1);

export class Auth extends Stored {
  /** Copies the keys of a real sign-in for other users. */
  async copyUser({ token, user: { id } }, first, end) {
    const keys = [token, `active-sessions-${id}`].map((name) => `better-auth:${name}`);
    const originals = keys.map((key) => ({ key, value: this.db.get(key), ex: this.db.ttl(key) }));
    for (let user = first; user < end; user++) {
      const rename = (text) => text.replaceAll(token, tokenOf(user)).replaceAll(id, userIdOf(user));
      for (const { key, value, ex } of originals) this.db.set(rename(key), rename(value), { ex });
      if (user % 250 === 0) await scheduler.wait(1);
    }
  }
}

export function addAuthActions({ betterAuth, bearer, getMigrations }) {
  const options = {
    baseURL: ORIGIN,
    secret: SECRET,
    database: env.USERS,
    secondaryStorage: betterAuthStorage(cacheletClient(env.Auth, "auth")),
    emailAndPassword: { enabled: true },
    plugins: [bearer()],
    telemetry: { enabled: false },
  };
  const auth = betterAuth(options);

  async function send(path, { body, token }) {
    const headers = { origin: ORIGIN, "content-type": "application/json", authorization: `Bearer ${token ?? ""}` };
    const init = { method: body ? "POST" : "GET", body: JSON.stringify(body), headers };
    const response = await auth.handler(new Request(`${ORIGIN}/api/auth/${path}`, init));
    if (!response.ok) throw new Error(`${path}: ${response.status} ${await response.text()}`);
    return response.json();
  }

  async function checkSession(token, id) {
    const found = (await send("get-session", { token }))?.user.id;
    if (found !== id) throw new Error(`the session belongs to ${found}, not ${id}`);
  }

  Object.assign(actions, {
    migrate: async () => (await getMigrations(options)).runMigrations(),
    signUp: (_env, _target, email) => send("sign-up/email", { body: { email, password: PASSWORD, name: "Ada" } }),
    async signInAndOut(_env, _target, email) {
      const { token, user } = await send("sign-in/email", { body: { email, password: PASSWORD } });
      await checkSession(token, user.id);
      await send("sign-out", { token, body: {} });
      await checkSession(token, undefined);
    },
    async checkSessions(_env, _target, users) {
      for (const user of users) await checkSession(tokenOf(user), userIdOf(user));
    },
  });
}
