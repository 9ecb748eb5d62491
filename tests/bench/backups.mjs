// Backups of a large Durable Object to R2. docs/benchmarks.md describes the method. It needs Linux.
//
//   npm run bench -- backups                        build, then measure
//   node tests/bench/main.mjs backups               measure the existing build
//
//   CACHELET_BENCH_SESSIONS=2000000                 the number of sessions
//   CACHELET_BENCH_MEMBERS=5000000                  the size of the leaderboard
//   CACHELET_BENCH_STORE=DIR                        keeps the filled object for later runs
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { redisProgram } from "../../scripts/servers.mjs";
import { sleep } from "../support/wait.mjs";
import { count, IDLE_MS, metered, option, print, withWorkerd } from "./maxstorage/workerd.mjs";

const TARGET = { kind: "Stored", name: "backups" };
const WRITE_PAUSE_MS = 20;
const SAMPLE_PAUSE_MS = 1_000;

const megabytes = (bytes) => `${Math.round(bytes / 2 ** 20)} MB`;
const fieldOf = (info, name) => new RegExp(`^${name}:(.*)`, "m").exec(info)[1];

/** Restarts the object with backups, and calls `meanwhile` until one is complete. Returns its INFO. */
async function backUp({ call }, meanwhile) {
  const startedAt = Date.now() / 1000;
  await call("enable", null, { interval: "1s" });
  await call("stop", TARGET);
  for (;;) {
    const info = await call("info", TARGET);
    assert.equal(fieldOf(info, "backup_last_error"), "");
    if (fieldOf(info, "backup_last_success_time") > startedAt) {
      await call("enable", null, {});
      await call("stop", TARGET);
      return info;
    }
    await meanwhile();
  }
}

/** The number of keys that redis-check-rdb finds in a backup. */
async function checkedKeys({ url }, key) {
  const directory = await mkdtemp(join(tmpdir(), "cachelet-backup-"));
  try {
    const file = join(directory, "backup.rdb");
    await writeFile(file, (await fetch(new URL(key, url))).body);
    const checker = join(dirname(redisProgram("redis-server")), "redis-check-rdb");
    return Number(/(\d+) keys read/.exec(execFileSync(checker, [file], { encoding: "utf8" }))[1]);
  } finally {
    await rm(directory, { recursive: true });
  }
}

async function* measure(workerd, sizes) {
  const { call, mainThreadMs } = workerd;
  if (!(await call("info", TARGET)).includes("db0:")) await call("fill", TARGET, sizes);
  await call("idle", null, { ms: IDLE_MS });
  yield ["Sessions / members", `${count(sizes.sessions)} / ${count(sizes.members)}`];

  let liveBytes = 0;
  const counts = await metered(workerd, TARGET, () =>
    backUp(workerd, async () => {
      liveBytes = Math.max(liveBytes, await call("liveBytes"));
      await sleep(SAMPLE_PAUSE_MS);
    }),
  );
  yield ["Alarms", count(counts.alarms)];
  yield ["Rows read / written", `${count(counts.rowsRead)} / ${count(counts.rowsWritten)}`];
  yield ["Memory of the isolate", megabytes(liveBytes)];

  const waits = [];
  const startMs = mainThreadMs();
  const info = await backUp(workerd, async () => {
    const sent = performance.now();
    await call("write", TARGET, sizes);
    waits.push(performance.now() - sent);
    await sleep(WRITE_PAUSE_MS);
  });
  yield ["CPU time, with the writes and the local R2", `${((mainThreadMs() - startMs) / 1000).toFixed(1)} s`];
  waits.sort((a, b) => a - b);
  yield [
    `Median / slowest of ${count(waits.length)} writes`,
    `${waits[waits.length >> 1].toFixed()} / ${waits.at(-1).toFixed()} ms`,
  ];
  yield ["Most subrequests in an invocation", count(await call("subrequests"))];
  yield ["File", megabytes(fieldOf(info, "backup_last_bytes"))];
  assert.equal(await checkedKeys(workerd, fieldOf(info, "backup_last_key")), sizes.sessions + 1);
}

export function run() {
  const sizes = { sessions: Number(option("SESSIONS", 2_000_000)), members: Number(option("MEMBERS", 5_000_000)) };
  const worker = {
    directory: join(import.meta.dirname, "backups"),
    classes: ["Stored"],
    r2Buckets: ["BACKUPS"],
    resourcePersistencePath: option("STORE"),
    production: {
      except: { memory: "its garbage collections would add to the CPU times, so it is sampled separately" },
    },
  };
  return withWorkerd(worker, (workerd) => print(measure(workerd, sizes)));
}
