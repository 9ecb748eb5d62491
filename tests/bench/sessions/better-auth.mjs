// Better Auth on one object in which many users are signed in. Any failed request fails the benchmark.
import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { count, inTurns, sum } from "../maxstorage/workerd.mjs";
import { hash } from "./data.mjs";

const USERS_PER_REQUEST = 5_000;
const CHECKS_PER_ROUND = 100;
const EMAIL = "ada@example.com";

/** Installs Better Auth in a temporary directory, and returns the options of a Worker that uses it. */
export function authWorker() {
  const directory = mkdtempSync(join(tmpdir(), "cachelet-better-auth-"));
  process.once("exit", () => rmSync(directory, { recursive: true, force: true }));
  const path = JSON.stringify(join(import.meta.dirname, "auth-worker.mjs"));
  writeFileSync(join(directory, "package.json"), "{}");
  writeFileSync(
    join(directory, "worker.mjs"),
    `import { betterAuth } from "better-auth";
     import { getMigrations } from "better-auth/db/migration";
     import { bearer } from "better-auth/plugins/bearer";
     import { addAuthActions } from ${path};
     export { Auth, default } from ${path};
     addAuthActions({ betterAuth, bearer, getMigrations });`,
  );
  execFileSync("npm", ["install", "--no-audit", "--prefer-offline", "better-auth@1.7.30"], { cwd: directory });
  return { directory, classes: ["Auth"], d1Databases: ["USERS"] };
}

export async function* measureAuth(workerd, maxUsers) {
  const { call, time } = workerd;
  const target = { kind: "Auth", name: "auth" };
  await call("migrate");
  const original = await call("signUp", null, EMAIL);
  yield ["Better Auth users", "keys", "store, MB", "isolate, MB", "session check, µs"];
  let users = 0;
  for (const wanted of [USERS_PER_REQUEST, maxUsers]) {
    for (; users < wanted; users += USERS_PER_REQUEST)
      await call("method", target, ["copyUser", original, users, users + USERS_PER_REQUEST]);
    await call("signInAndOut", null, EMAIL);
    const sample = (round) => {
      const chosen = Array.from({ length: CHECKS_PER_ROUND }, (_, at) => hash(round * CHECKS_PER_ROUND + at) % users);
      return time("checkSessions", null, chosen);
    };
    const summarize = (samples) => (1_000 * sum(samples)) / samples.length / CHECKS_PER_ROUND;
    const [micros] = await inTurns(workerd, [sample], { rounds: 20, warmUp: 10, summarize });
    const megabytes = [await call("method", target, ["size"]), await call("liveBytes")].map((bytes) => bytes / 2 ** 20);
    yield [users, await call("method", target, ["keyCount"]), ...megabytes, micros].map(Math.round).map(count);
  }
}
