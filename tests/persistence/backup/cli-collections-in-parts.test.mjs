// `cachelet import` and `cachelet export` with collections that exceed the server's memory.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { TemporaryValues } from "../../../dist/cli/transfer/temporary-values.js";
import { folder, Link } from "../../clients/_redis.mjs";
import { startServer } from "../../clients/_server.mjs";
import { fillQueues } from "./queues.mjs";
import { sampleFile, succeeds, summaryOf } from "./transfer.mjs";

/** Each queue is a stage of its own. */
const file = sampleFile(10, (db) => {
  fillQueues(db, 12_000, 1000);
  db.call("COPY", "list", "copy");
});

test("they are imported into a running server, and exported from it and from its directory", async (t) => {
  const directory = folder();
  const [store, path] = [join(directory, "store"), join(directory, "dump.rdb")];
  const { digest } = summaryOf(file);
  const server = await startServer({
    args: ["--storage", store, "--maxstorage", "1gb", "--maxmemory", "4mb", "--enable-debug-command", "yes"],
  });
  t.after(() => server.stop("SIGKILL"));
  writeFileSync(path, file);
  await succeeds("import", path, "-p", server.port);
  const link = await Link.open(server.port);
  assert.equal(Buffer.from(await link.call("DEBUG", "DIGEST")).toString(), digest);
  await link.call("DEBUG", "UNLOAD-KEYS");
  link.close();

  await succeeds("export", path, "-p", server.port);
  assert.equal(summaryOf(path).digest, digest);
  await server.stop();
  for (const options of [[], ["--aof"]]) {
    await succeeds("export", path, "--storage", store, ...options);
    assert.equal(summaryOf(path).digest, digest);
  }
});

test("a temporary value outlasts its stage, but not the next one", () => {
  const values = new TemporaryValues();
  values.put(1, 0, Uint8Array.of(7));
  values.endStage();
  assert.deepEqual(values.get(1, 0), Uint8Array.of(7));
  values.endStage();
  assert.equal(values.get(1, 0), undefined);
});
