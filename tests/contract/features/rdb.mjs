// exportRdb() and importRdb(). tests/persistence/backup/rdb-clients.test.mjs covers every type, large keys and the other failures.
import { exportRdb, importRdb } from "cachelet/rdb";
import { check, feature, range, same, scenario } from "../registry.mjs";

feature("export", { title: "`exportRdb()`", errors: ({ errorsOf }) => errorsOf("scans") });
feature("import", {
  title: "`importRdb()`",
  errors: ({ errorsOf }) => (errorsOf("commands").length > 0 ? ["ImportError"] : []),
});

const COUNT = 20;
const DEADLINE = 4_000_000_000_000;

async function fill({ client, key }) {
  const pipeline = client.pipeline();
  for (const n of range(COUNT)) pipeline.set(key(n), `value ${n}`, { pxat: DEADLINE + n });
  await pipeline.exec();
}

async function exported(client) {
  const chunks = [];
  for await (const chunk of exportRdb(client)) chunks.push(chunk);
  return chunks;
}

const keysOf = ({ key }) => range(COUNT).map(key);

async function checkFilled(context) {
  const { client, key } = context;
  const values = range(COUNT).map((n) => `value ${n}`);
  same(await client.mget(...keysOf(context)), values, "the restored values");
  same(await client.pexpiretime(key(7)), DEADLINE + 7, "the restored expiration time");
}

scenario("export", "an export has every key, or fails", async (context) => {
  const { client, disruptRead } = context;
  await fill(context);
  const { value } = await disruptRead("DUMP", () => exported(client));
  const file = value ?? (await exported(client));
  await client.del(...keysOf(context));
  same((await importRdb(client, file, { replace: true })).keys, COUNT, "the number of exported keys");
  await checkFilled(context);
});

scenario("import", "an import completes, or reports its progress and can be repeated", async (context) => {
  const { client, disruptWrite } = context;
  await fill(context);
  const file = await exported(client);
  await client.del(...keysOf(context));
  // The event occurs in the middle of the import: after its checks of the target, and before it sends the keys.
  let resume;
  async function* pausing() {
    yield* file;
    await new Promise((resolve) => (resume = resolve));
  }
  const importing = importRdb(client, pausing(), { replace: true });
  const failure = importing.catch((caught) => caught);
  await Promise.race([importing, context.eventually("the file has been read", () => resume)]);
  const { error } = await disruptWrite("RESTORE", () => (resume(), importing));
  if (error) {
    const found = await client.exists(...keysOf(context));
    const { imported } = await failure;
    const { keys, unconfirmed } = imported;
    check(found >= keys && found <= keys + unconfirmed, `${found} keys agree with ${JSON.stringify(imported)}`);
    await importRdb(client, file, { replace: true });
  }
  await checkFilled(context);
});
