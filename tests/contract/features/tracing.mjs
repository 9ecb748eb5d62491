// The trace hook. tests/clients/api/tracing.test.mjs covers its details and the OpenTelemetry recipe.
import { createCache } from "cachelet/cache";
import { typed } from "cachelet/typed";
import { check, feature, same, scenario } from "../registry.mjs";

feature("tracing", { title: "Tracing", errors: ({ errorsOf }) => errorsOf("commands") });

/** Traces a client. `during()` runs an action, and returns one line for each call that has ended in it. */
function record(client) {
  const started = [];
  const ended = [];
  client.trace(async (call, run) => {
    started.push(call);
    ended.push({ ...call, ...(await run()) });
  });
  const summary = ({ command, commands = [], outcome, error }) =>
    [command, ...commands, outcome, error?.code ?? error?.name].filter(Boolean).join(" ");
  async function during(action) {
    const from = ended.length;
    await action();
    return ended.slice(from).map(summary);
  }
  return { started, ended, during };
}

scenario("tracing", "each call is reported once, without keys or values", async (context) => {
  const { client, key, disruptWrite } = context;
  const { started, ended, during } = record(client);
  const [text, list, absent] = ["secret-text", "secret-list", "secret-absent"].map(key);
  const reports = async (action, ...lines) => same(await during(action), lines, "the reported calls");

  let lines;
  const { error } = await disruptWrite("INCR", async () => {
    let failure;
    lines = await during(() => client.incr(key("secret-n")).catch((caught) => (failure = caught)));
    if (failure) throw failure;
  });
  same(lines, [error ? `INCR ${error}` : "INCR"], "the interrupted call");

  await reports(() => client.set(text, '"secret"'), "SET");
  const before = started.length;
  const reads = [client.get(text), client.get(absent), client.mget(text, absent)];
  same(started.length - before, 3, "the calls of the hook in the caller's own tick");
  same((await during(() => Promise.all(reads))).sort(), ["GET hit", "GET miss", "MGET partial"], "the lookups");
  await reports(() => client.lpush(text, "secret").catch(() => {}), "LPUSH WRONGTYPE");
  await reports(() => client.pipeline().rpush(list, "secret").get(text).exec(), "PIPELINE RPUSH GET hit");
  await reports(() => client.blpop(list, 0), "BLPOP");
  await reports(() => client.multi().get(absent).exec(), "MULTI GET miss");
  await reports(() => client.eval("return {err = ARGV[1]}", [text], ["SECRET"]).catch(() => {}), "EVAL ReplyError");
  await reports(() => client.hscanIterator(absent).next(), "HSCAN");
  await reports(async () => (await client.subscribe("secret-channel")).unsubscribe(), "SUBSCRIBE");

  await reports(() => client.binary().get(text), "GET hit");
  await reports(() => typed(client).get(text), "GET hit");
  const other = client.client();
  await reports(() => other.get(text).finally(() => other.close()), "GET hit");
  const copy = async (reader, multi) => multi.set(text, await reader.get(text));
  await reports(() => client.transaction(text, copy), "WATCH", "GET hit", "MULTI SET");

  const cache = createCache(client, { timeout: 60_000 });
  for (const outcome of ["miss", "hit"])
    same((await during(() => cache.wrap("secret", () => "secret"))).at(-1), `wrap ${outcome}`, "the last call to end");

  same(ended.length, started.length, "the number of ended calls");
  check(
    ended.every(({ duration }) => duration >= 0),
    "each call has a duration",
  );
  check(!/secret/i.test(JSON.stringify(ended)), `no key or value is reported: ${JSON.stringify(ended)}`);
});
