// Runs examples/selfcheck on local workerd, through its own command line. The tests run at once, each with its own
// workerd, because they mostly wait for objects to hibernate.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { cpSync, existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { after, describe, test } from "node:test";
import { CHECK_NAMES, CLEANUP_DELAY_MS } from "../../examples/selfcheck/src/protocol.ts";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";
import { until } from "../support/wait.mjs";
import { bundleWorker, startWorker } from "../support/workerd.mjs";

const EXAMPLE = join(root, "examples/selfcheck");
const TOKEN = "a-token-of-at-least-32-characters";

const FREE_DAILY_LIMITS = {
  workerRequests: 100_000,
  objectRequests: 100_000,
  rowsRead: 5_000_000,
  rowsWritten: 100_000,
  gbSeconds: 13_000,
};
const MAX_SHARE = 0.05;
const OBJECT_GB = 0.128;

/** Copies the example to a new directory in `parent`. */
function copyExample(parent) {
  const directory = mkdtempSync(join(parent, "selfcheck-"));
  after(() => rmSync(directory, { recursive: true, force: true }));
  const isSource = (path) => !["node_modules", ".wrangler"].includes(basename(path));
  cpSync(EXAMPLE, directory, { recursive: true, filter: isSource });
  return directory;
}

const config = JSON.parse(readFileSync(join(EXAMPLE, "wrangler.json"), "utf8"));
const besidePackage = copyExample(installed());
const bundle = await bundleWorker(readFileSync(join(import.meta.dirname, "selfcheck-worker.mjs"), "utf8"), {
  directory: besidePackage,
});

/** Starts a Node script. `result` resolves when it exits. */
function node(args, variables = { SELFCHECK_TOKEN: TOKEN }) {
  const { promise: result, resolve } = Promise.withResolvers();
  const env = { ...process.env, ...variables };
  const child = execFile(process.execPath, args, { env }, (_, stdout, stderr) => {
    resolve({ code: child.exitCode, output: stdout + stderr });
  });
  return { child, result };
}

const CHECK_SCRIPT = join(EXAMPLE, "cli/check.ts");

/** The status of each check in a report. */
const statusesIn = (output) =>
  Object.fromEntries(Array.from(output.matchAll(/^([A-Z]+) {2,}([a-z-]+) /gm), ([, status, name]) => [name, status]));

const allWith = (status, names) => Object.fromEntries(names.map((name) => [name, status]));

async function deploy(t, options) {
  const worker = startWorker(bundle, {
    compatibilityDate: config.compatibility_date,
    durableObjects: Object.fromEntries(config.durable_objects.bindings.map((entry) => [entry.name, entry.class_name])),
    bindings: { SELFCHECK_TOKEN: TOKEN },
    ...options,
  });
  t.after(() => worker.dispose());
  const { origin } = await worker.ready;
  return {
    worker,
    origin,
    check: (...names) => node([CHECK_SCRIPT, origin, ...names]).result,
    /** Runs one of the actions in selfcheck-worker.mjs. */
    act: async (...action) => (await fetch(`${origin}/test/${action.join("/")}`)).json(),
  };
}

const untilClean = (act) => until("all data is removed", async () => (await act("leftovers")).length === 0);

describe("selfcheck", { concurrency: true }, () => {
  test("all checks pass in the model of the free plan, within 5% of its limits, and leave no data", async (t) => {
    const { worker, check, act } = await deploy(t, { r2Buckets: ["BACKUPS"], production: { plan: "free" } });
    const bucket = await worker.getR2Bucket("BACKUPS");
    await bucket.put("another application's file", "");
    const { code, output } = await check();
    t.diagnostic(output);
    // The quota check exceeds the quota on purpose. No other limit may be exceeded.
    await assert.rejects(worker.dispatchFetch("http://worker/test/usage"), {
      message: /^[^\n]*match\(\) is call 51 to the Cache API or fetch\(\), and the limit is 50$/,
    });
    assert.deepEqual(statusesIn(output), { ...allWith("PASS", CHECK_NAMES), latency: "MEASURED" }, output);
    assert.equal(code, 0);
    assert.match(output, /warm read .*n=50.*n=50.*\n +warm write .*n=50.*n=50.*\n +cold read .*n=5\).*n=5\)/);

    const usage = await act("usage");
    // Each object belongs to one check, and is idle by the time that check is cleaned up.
    usage.gbSeconds = Math.ceil((usage.objects * OBJECT_GB * CLEANUP_DELAY_MS) / 1000);
    t.diagnostic(JSON.stringify(usage));
    for (const [name, limit] of Object.entries(FREE_DAILY_LIMITS))
      assert.ok(usage[name] > 0 && usage[name] <= limit * MAX_SHARE, `${name}: ${usage[name]}`);
    assert.deepEqual(await act("leftovers"), ["another application's file"]);
  });

  test("a check that observes nothing does not pass", async (t) => {
    const production = { plan: "paid", except: { clock: "The check must notice a running clock" } };
    const { check, act } = await deploy(t, { production });
    const faults = ["restartDoesNothing", "objectsStayAwake", "socketsNeverFill", "cacheStoresNothing"];
    await act("inject", ...faults, "isolatesAreSeparate");
    const names = CHECK_NAMES.filter((name) => name !== "resharding" && name !== "latency");
    const [{ code, output }, latency] = await Promise.all([check(...names), check("latency")]);
    assert.deepEqual(statusesIn(output), allWith("UNOBSERVED", names), output);
    assert.match(output, /^0 passed, 0 failed, 8 observed nothing$/m);
    assert.equal(code, 0);
    assert.match(latency.output, /cold read +not observed +not observed/);
    assert.deepEqual(await act("leftovers"), []);
  });

  test("a failed check removes its data, and the others still run", async (t) => {
    const { check, act } = await deploy(t);
    await act("inject", "restartLosesData", "socketsLackBufferedAmount");
    const { code, output } = await check("durability", "buffered-amount", "resharding");
    assert.match(output, /^FAIL +durability .*201 of 201 keys are missing or wrong after the restart$/m);
    assert.match(output, /^FAIL +buffered-amount .*no bufferedAmount/m);
    assert.match(output, /^PASS +resharding/m);
    assert.equal(code, 1);
    assert.deepEqual(await act("leftovers"), []);
  });

  test("a failed cleanup is reported, and the alarm repeats it", async (t) => {
    const { check, act } = await deploy(t);
    await act("inject", "eraseDoesNothing");
    assert.match((await check("durability")).output, /^FAIL +durability +The cleanup failed.*still has data/m);
    assert.notDeepEqual(await act("leftovers"), []);
    await act("repairErase");
    await act("advanceAlarms");
    await untilClean(act);
  });

  test("the alarm removes the data and the backup of an interrupted check", async (t) => {
    const { origin, act } = await deploy(t, { r2Buckets: ["BACKUPS"] });
    await act("inject", "downloadsHang");
    const { child, result } = node([CHECK_SCRIPT, origin, "backup"]);
    t.after(() => child.kill());
    const hasBackup = async () => (await act("leftovers")).some((entry) => entry.endsWith?.(".rdb"));
    await until(hasBackup, { intervalMs: 100 });
    child.kill("SIGINT");
    await result;
    await act("crashRunners");
    assert.ok(await hasBackup());
    await act("advanceAlarms");
    await untilClean(act);
  });

  test("a check that takes too long fails, and the alarm removes its data", async (t) => {
    const { check, act } = await deploy(t);
    await act("inject", "timeoutIsShort");
    assert.match((await check("hibernation")).output, /^FAIL +hibernation .*No result within/m);
    await act("advanceAlarms");
    await untilClean(act);
  });

  test("no object starts without the right token", async (t) => {
    const statusOf = async ({ origin }, token, { method = "POST", path = "/durability" } = {}) => {
      const headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
      return (await fetch(origin + path, { method, headers })).status;
    };
    const guarded = await deploy(t);
    for (const token of [undefined, "", "wrong", `${TOKEN}x`]) assert.equal(await statusOf(guarded, token), 401);
    assert.equal(await statusOf(guarded, TOKEN, { method: "GET" }), 405);
    assert.equal(await statusOf(guarded, TOKEN, { path: "/constructor" }), 404);
    const refused = await node([CHECK_SCRIPT, guarded.origin], { SELFCHECK_TOKEN: "wrong" }).result;
    assert.deepEqual(refused, {
      code: 2,
      output: `${guarded.origin}/ returned status 401: Missing or invalid token\n`,
    });
    assert.match((await guarded.check("typo")).output, /^Unknown check "typo"/);
    const twoLines = await node([CHECK_SCRIPT, guarded.origin], { SELFCHECK_TOKEN: `${TOKEN}\nx` }).result;
    assert.deepEqual(twoLines, { code: 2, output: "SELFCHECK_TOKEN must be one line of ASCII characters\n" });
    const { host, port } = new URL(guarded.origin);
    for (const address of [host, `localhost:${port}`])
      assert.match((await node([CHECK_SCRIPT, address]).result).output, /is not an https:\/\/ or http:\/\/ URL/);
    assert.equal((await guarded.act("usage")).objects, 0);

    for (const bindings of [{}, { SELFCHECK_TOKEN: "short" }]) {
      const unguarded = await deploy(t, { bindings });
      for (const token of [undefined, "", "undefined", "short"]) assert.equal(await statusOf(unguarded, token), 503);
      assert.equal((await unguarded.act("usage")).objects, 0);
    }
  });

  test("one command deploys with a secret and a bucket, and prints the report", async (t) => {
    const { origin } = await deploy(t, { r2Buckets: ["BACKUPS"] });
    // This stands in for Wrangler: it prints its inputs, and reports the local Worker as the deployment.
    const project = copyExample(tmpdir());
    const wrangler = join(project, "node_modules/wrangler");
    mkdirSync(join(wrangler, "bin"), { recursive: true });
    writeFileSync(join(wrangler, "package.json"), "{}");
    writeFileSync(
      join(wrangler, "bin/wrangler.js"),
      `const fs = require("node:fs");
      const [command, , config, , secrets] = process.argv.slice(2);
      const read = (path) => JSON.parse(fs.readFileSync(path, "utf8"));
      console.log(JSON.stringify({ command, config: read(config), secrets: read(secrets), secretsFile: secrets }));
      if (process.env.FAIL_DEPLOY) process.exit(1);
      const events = [{ type: "wrangler-session" }, { type: "deploy", targets: ["${origin}"] }];
      for (const event of events) fs.appendFileSync(process.env.WRANGLER_OUTPUT_FILE_PATH, JSON.stringify(event) + "\\n");`,
    );
    const start = async (args, variables) => {
      const { code, output } = await node([join(project, "cli/deploy.ts"), ...args], variables).result;
      return { code, output, ...JSON.parse(output.split("\n")[0]) };
    };

    const deployed = await start(["--bucket", "my-bucket", "backup"]);
    assert.deepEqual([deployed.code, statusesIn(deployed.output)], [0, { backup: "PASS" }], deployed.output);
    assert.deepEqual([deployed.command, deployed.secrets], ["deploy", { SELFCHECK_TOKEN: TOKEN }]);
    assert.deepEqual(deployed.config.r2_buckets, [{ binding: "BACKUPS", bucket_name: "my-bucket" }]);
    assert.ok(existsSync(deployed.config.main));

    const failed = await start([], { SELFCHECK_TOKEN: undefined, FAIL_DEPLOY: "1" });
    assert.deepEqual([failed.code, failed.config.r2_buckets], [2, []]);
    assert.match(failed.secrets.SELFCHECK_TOKEN, /^[\da-f]{64}$/);
    for (const { secretsFile } of [deployed, failed]) assert.equal(existsSync(secretsFile), false);
  });

  test("the Worker and the scripts compile under strict", async () => {
    for (const project of [besidePackage, join(besidePackage, "cli")]) {
      const compiled = await node([join(root, "node_modules/typescript/bin/tsc"), "--project", project]).result;
      assert.deepEqual(compiled, { code: 0, output: "" });
    }
  });
});
