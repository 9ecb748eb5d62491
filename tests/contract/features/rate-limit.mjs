// cachelet/rate-limit. A decision reports no error in any event: at worst, the fallback decides.
import { rateLimiter } from "cachelet/rate-limit";
import { check, feature, quietScenario, range, same, scenario } from "../registry.mjs";

feature("rate-limit", { title: "Rate limiter" });

const ALGORITHMS = ["sliding-window", "fixed-window", "token-bucket"];

/** The window is so long that no token is refilled during a test. */
const limitsOf = (limit) => ALGORITHMS.map((algorithm) => ({ algorithm, limit, window: "10000d" }));

const STRICT = { timeout: "1m", onError: (error) => check(false, `the limiter does not fail, got ${error}`) };

quietScenario("rate-limit", "concurrent decisions are exact for any identifier", async ({ client }) => {
  const long = "x".repeat(100_000);
  const ids = ["", "a", "a:b", "{a}", "}{", "{", "%007b", "\ud800", "\ud801", "\ufffd", `${long}1`, `${long}2`];
  const limiter = () => rateLimiter(client, { ...STRICT, limits: limitsOf(3) });
  const countAllowed = async (id) => {
    const results = await Promise.all(range(5).map(() => limiter().limit(id)));
    return results.filter(({ allowed }) => allowed).length;
  };
  same(
    await Promise.all(ids.map(countAllowed)),
    ids.map(() => 3),
    "the number of allowed requests",
  );
  await limiter().reset(ids.at(-1));
  same(await Promise.all(ids.slice(-2).map(countAllowed)), [0, 3], "the number after a reset");
});

scenario("rate-limit", "a decision counts once, or at most once if it reports a failure", async (context) => {
  const { client, key, injection, disruptWrite, repeat } = context;
  const limit = 100_000;
  const options = { ...STRICT, limits: limitsOf(limit), prefix: key("rate:") };
  const admin = rateLimiter(client, options);
  const errors = [];
  const limiter = rateLimiter(client, { ...options, fallback: "refuse", onError: (error) => errors.push(error) });
  const results = [await admin.limit("ada")];
  await disruptWrite("EVAL", () => repeat(async () => results.push(await limiter.limit("ada"))));

  const counted = results.filter(({ allowed }) => allowed).length;
  same(results.filter(({ failure }) => failure).length, errors.length, "the number of failures");
  same(counted + errors.length, results.length, "the number of decisions");
  check(injection.inFlight || errors.length === 0, `no decision fails, got ${errors}`);
  const used = (await admin.check("ada")).limits.map(({ remaining }) => limit - remaining);
  same(new Set(used).size, 1, "the number of different counts");
  check(used[0] >= counted && used[0] <= results.length, `${counted} to ${results.length} are counted, got ${used}`);
});
