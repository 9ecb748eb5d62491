// cachelet/cache under random interleavings. Each command is delayed separately, as on the shards of a cluster.
import { createCache } from "cachelet/cache";

const SEEDS = 15;
const OPERATIONS = 120;
const KEYS = ["a", "b"];

/** Mulberry32. Returns integers below its argument. */
function generator(seed) {
  return (limit) => {
    seed = (seed + 0x6d2b79f5) | 0;
    let mixed = Math.imul(seed ^ (seed >>> 15), 1 | seed);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) % limit;
  };
}

/** A client whose pipelines pause between commands, and sometimes lose their reply. */
function unreliable(db, pause, random) {
  return {
    pipeline() {
      const commands = [];
      return {
        call: (...args) => commands.push(args),
        async exec() {
          const replies = [];
          for (const args of commands) replies.push(await pause().then(() => db.call(...args)));
          if (random(40) === 0) throw Object.assign(new Error("the reply was lost"), { name: "InterruptedError" });
          return replies;
        },
      };
    },
  };
}

async function simulate(t, seed) {
  const random = generator(seed);
  const pause = async (ticks = 8) => {
    for (let left = random(ticks); left > 0; left--) await undefined;
  };
  const clock = { now: 1_800_000_000_000 };
  const db = await t.open({ now: () => clock.now });
  const background = [];
  const options = { ttl: 100, stale: "1h", tags: ["all"], lockTtl: "1h", timeout: 0, onError() {} };
  const cache = () =>
    createCache(unreliable(db, pause, random), { ...options, waitUntil: (work) => background.push(work) });
  /** The version in the source, and the newest one whose invalidation has finished. */
  const [source, invalidated] = [
    { a: 0, b: 0 },
    { a: 0, b: 0 },
  ];

  async function read(key) {
    const oldest = invalidated[key];
    const load = async () => {
      const version = source[key];
      await (random(3) === 0 ? t.pause(1) : pause(200));
      if (random(2) === 0) throw Object.assign(new Error("the source is down"), { version });
      return version;
    };
    const version = await cache()
      .wrap(key, load)
      .catch((error) => error.version);
    t.ok(version >= oldest, `seed ${seed}: got version ${version} of ${key} after ${oldest} was invalidated`);
  }

  async function change(key) {
    const version = ++source[key];
    const done = random(2) === 0 ? cache().delete(key) : cache().deleteByTag("all");
    await done.then(() => (invalidated[key] = Math.max(invalidated[key], version))).catch(() => {});
  }

  const running = [];
  for (let step = 0; step < OPERATIONS; step++) {
    const [key, action] = [KEYS[random(KEYS.length)], random(10)];
    if (action < 7) running.push(read(key));
    else if (action < 8) running.push(change(key));
    else if (action < 9) clock.now += 100;
    else if (random(4) === 0) db.del("cache:t:all");
    running.at(-1)?.catch(() => {});
    // Waiters poll by timers.
    await (step % 10 === 9 ? t.pause(3) : pause(150));
  }
  await Promise.all(running);
  await Promise.all(background);
  const locks = db.keys("cache:[kl]:*").filter((key) => db.get(key).startsWith("[0,[3]"));
  t.equal(locks, [], `seed ${seed}: locks that were left behind`);
}

export default (test) => {
  test("a call that starts after an invalidation never gets an older value or error, and no lock is left", async (t) => {
    for (let seed = 1; seed <= SEEDS; seed++) await simulate(t, seed);
  });
};
