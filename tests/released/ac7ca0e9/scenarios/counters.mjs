// The counters of cachelet/rate-limit and a held lock of withLock(), in a directory. The database's clock is fixed.
import { open } from "cachelet";
import { withLock } from "cachelet/cache";
import { rateLimiter } from "cachelet/rate-limit";
import { files } from "cachelet/storage/files";
import { comparison } from "../../05911d7/scenarios/shared.mjs";

const WRITTEN_AT = Date.UTC(2120, 0, 1);

/** The options of each limiter, and its remaining quota a minute after a cost of 4, and 30 seconds after one of 3. */
const LIMITERS = [
  [{ limit: 10, window: "50s" }, 7],
  [{ limit: 10, window: "1h", algorithm: "fixed-window" }, 3],
  [{ limit: 10, window: "200s", algorithm: "token-bucket" }, 6],
  [
    {
      prefix: "both:",
      limits: [
        { limit: 10, window: "1s", algorithm: "token-bucket" },
        { limit: 8, window: "1d" },
      ],
    },
    1,
  ],
];

export async function create(directory) {
  let now = WRITTEN_AT;
  const db = await open({ storage: files(directory), now: () => now, config: { save: "" } });
  for (const cost of [4, 3]) {
    for (const [options] of LIMITERS) await rateLimiter(db, options).limit("ada", { cost });
    now += 30_000;
  }
  // The lock's release fails, as if its holder had crashed.
  await withLock(db, "report", () => db.close(), { ttl: "1h" }).catch(() => {});
}

export async function verify(directory) {
  const { problems, same } = comparison();
  const db = await open({ storage: files(directory), now: () => WRITTEN_AT + 60_000 });
  for (const [options, remaining] of LIMITERS) {
    const result = await rateLimiter(db, options).limit("ada");
    same(JSON.stringify(options), [result.allowed, result.remaining], [true, remaining - 1]);
  }
  const outcome = await withLock(db, "report", () => "acquired", { wait: 0 }).catch((error) => error.name);
  same("a held lock", outcome, "LockTimeoutError");
  await db.close();
  return problems;
}
