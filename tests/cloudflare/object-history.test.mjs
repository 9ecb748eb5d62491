// The hourly history of a Durable Object in workerd: its contents, the rows that it costs and the counts that it can lose.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { mergeReports } from "../../dist/cloudflare/cluster/history.js";
import { formatReport, parseReport } from "../../dist/cloudflare/history-format.js";
import { metrics } from "../../dist/http/metrics.js";
import { sleep } from "../support/wait.mjs";
import { scenarioRunner } from "./cluster-worker.mjs";

/** workerd evicts an object after ten idle seconds. */
const HIBERNATION_MS = 12_000;

const source = readFileSync("tests/cloudflare/history-scenarios.mjs", "utf8");
const run = scenarioRunner(
  "object-history",
  source,
  { CACHE: "Cache", PLAIN: "Plain", STORED: "Stored" },
  {
    compatibilityFlags: ["experimental"],
  },
);

/** The other tests run while that object falls asleep. */
let hibernation;
test("an object with unwritten counts sets no alarm", async () => {
  await run("beforeHibernation");
  hibernation = sleep(HIBERNATION_MS);
});
test("without the field, there is no table and no row", () => run("disabled"));
test("reads through every interface are recorded", () => run("everyInterface"));
test("counts belong to their hour, which is kept for 30 days", () => run("hours"));
test("totals survive a clock that goes back", () => run("clockGoesBack"));
test("the size includes the values that maxstorage has moved out", () => run("size"));
test("evictions are recorded", () => run("evictions"));
test("/metrics counts across restarts and CONFIG RESETSTAT", () => run("metrics"));
test("waking reads one row, and writes one if the object is used", () => run("rowsOfWaking"));
test("steady traffic costs a row a minute, and less than a fifth is ever unwritten", () => run("rowsOfTraffic"));
test("the application's rollbacks neither undo counts nor restart the object", () => run("rollbacks"));
test("deleteAll() ends the history, and leaves no table", () => run("deleteAll"));
test("a database that is too full for the table fails no command", () => run("full", false));
test("a database that is too full for another hour fails no command", () => run("full", true));
test("history format 1 stays readable", () =>
  run("storedExample", readFileSync("tests/released/history-1/history.sql", "utf8")));
test("a cluster's history covers idle, added and removed shards", () => run("cluster"));
test("the object hibernates, and loses only its unwritten counts", async () => {
  await hibernation;
  await run("afterHibernation");
});

const hour = (start, hits, keys) => ({ start, hits, misses: 0, evictions: 0, keys, bytes: keys * 10 });

test("a shard's size from before the first hour carries forward", () => {
  const idle = { before: { keys: 5, bytes: 50 }, hours: [hour(7200, 1, 6)] };
  const busy = { before: undefined, hours: [hour(3600, 2, 1), hour(7200, 3, 2)] };
  assert.deepEqual(mergeReports([idle, busy]), { before: idle.before, hours: [hour(3600, 2, 6), hour(7200, 4, 8)] });
});

test("a report is parsed as it was written, and a damaged one yields only numbers", () => {
  const report = { before: { keys: 5, bytes: 50 }, hours: [hour(3600, 2, 1), hour(7200, 3, 2)] };
  const text = formatReport(report).join("\r\n");
  assert.deepEqual(parseReport(text), report);
  for (let at = 0; at < text.length; at++) {
    for (const damage of ["", "\n", ",", ":", "=", "-", "x", "\0"]) {
      const { before = {}, hours = [] } = parseReport(text.slice(0, at) + damage + text.slice(at + 1)) ?? {};
      assert.ok([before, ...hours].flatMap(Object.values).every(Number.isSafeInteger));
    }
  }
});

test("/metrics exports the state of backups", () => {
  const info = "backup_in_progress:1\r\nbackup_last_success_time:1799186400\r\nbackup_last_status:err\r\n";
  const page = metrics((command) => (command === "INFO" ? info : []), 0);
  assert.deepEqual(page.match(/^redis_backup.*/gm), [
    "redis_backup_in_progress 1",
    "redis_backup_last_success_timestamp_seconds 1799186400",
    "redis_backup_last_status 0",
  ]);
});
