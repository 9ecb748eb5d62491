// Opens the data that earlier releases wrote (tests/released) with the current package, in Node, Deno and workerd.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { describe } from "node:test";
import { STEPS } from "../released/steps.mjs";
import { freePort } from "../js/ports.mjs";
import { check } from "../js/released/check.mjs";
import { STORE_SETS } from "../js/released/releases.mjs";
import { callIn, cli, withWorker } from "../js/released/runtimes.mjs";
import {
  copyStore,
  emptyDirectory,
  fixture,
  helper,
  load,
  readCompressed,
  readJson,
} from "../js/released/workspace.mjs";

const onDisk = helper("stores-on-disk.mjs");
const inNode = await load(onDisk);

/** Starts workerd for a single request, so that nothing survives in memory. */
const requestOnce = (entry, state, path, body) => withWorker(entry, { state }, (request) => request(path, body));

/** The stores that workerd opens. Each has an object or a KV namespace of its own, named by `id`. */
const WORKER_STORES = STORE_SETS.flatMap((set) =>
  (set.isSynchronous ? ["durable-object"] : ["durable-object", "workers-kv"]).map((kind) => ({ ...set, kind })),
).map((set, index) => ({ ...set, id: `STORE_${index}` }));

/** Returns the problems of each store, by ID. They share each start of workerd, which takes most of the time. */
async function verifyWorkerStores() {
  const options = { state: emptyDirectory(), kvNamespaces: WORKER_STORES.map(({ id }) => id) };
  const problems = Object.fromEntries(WORKER_STORES.map(({ id }) => [id, []]));
  const run = (worker, bodyFor) =>
    withWorker(helper(worker), options, async (request) => {
      for (const set of WORKER_STORES) {
        const { id, kind, expected } = set;
        problems[id].push(
          ...(await request(`/${kind}`, { id, expected, ...bodyFor(set) }).catch((error) => [error.message])),
        );
      }
    });
  await run("restore-worker.mjs", ({ directory, kind }) => ({ dump: readJson(join(directory, `${kind}.json`)) }));
  for (let number = 0; number < STEPS; number++) await run("stores-in-worker.mjs", () => ({ number }));
  return problems;
}

let workerProblems;
for (const { name, kind, id } of WORKER_STORES)
  check(`${name}: ${kind}`, async () => (await (workerProblems ??= verifyWorkerStores()))[id]);

for (const { name, directory, exports, isSynchronous, expected } of STORE_SETS) {
  const files = () => copyStore(join(directory, "files"));
  const dump = (kind) => readJson(join(directory, `${kind}.json`));

  check(`${name}: files, in Node`, () => inNode.verifyFiles(files(), expected));
  check(`${name}: files, in Deno`, () => callIn("Deno", onDisk, "verifyFiles", files(), expected));
  if (!isSynchronous)
    check(`${name}: deno-kv`, () =>
      callIn("Deno", onDisk, "verifyDenoKV", join(emptyDirectory(), "kv.db"), dump("deno-kv"), expected),
    );
  for (const file of exports) check(`${name}: ${file}`, () => inNode.verifyExport(join(directory, file), expected));
}

const store = (release, name) => copyStore(fixture(release, "stores", name));

check("653a8b7: files of a killed process", () => inNode.verifyTruncatedLog(store("653a8b7", "files-killed")));

for (const release of ["b1f05d8", "de63ba6"]) {
  check(`${release}: functions`, () =>
    inNode.verifyCounterFunctions(store(release, "files"), readJson(fixture(release, "functions.json"))),
  );
}

check("de63ba6: replication position", () =>
  inNode.verifyStoredPosition(store("de63ba6", "files"), readJson(fixture("de63ba6/position.json"))),
);

check("6d9d90a: values that span frames", () =>
  inNode.verifyDigest(store("6d9d90a", "split"), readJson(fixture("6d9d90a/digest.json"))),
);

const format5 = readJson(fixture("6adff8a/digest.json"));

for (const loadOnDemand of [false, true]) {
  check(`6adff8a: files, loadOnDemand: ${loadOnDemand}`, () =>
    inNode.verifyDigest(store("6adff8a", "files"), format5, { loadOnDemand }),
  );
}

check("6adff8a: durable-object", async () => {
  const state = emptyDirectory();
  const tables = { cachelet: readJson(fixture("6adff8a/stores/durable-object.json")) };
  await requestOnce(helper("restore-worker.mjs"), state, "/cluster", { released: tables });
  return (await requestOnce(fixture("6adff8a/worker.mjs"), state, "/digest")) === format5 ? [] : ["the digest differs"];
});

for (const name of ["plain", "on-demand"]) {
  for (const loadOnDemand of [false, true]) {
    check(`format 6: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("1939b41/verify.mjs"), "verify", store("1939b41", name), { loadOnDemand }),
    );
    check(`format 7: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("8198ed5/verify.mjs"), "verify", store("8198ed5", name), { loadOnDemand }),
    );
    check(`format 8: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("paged-1/verify.mjs"), "verify", store("paged-1", name), { loadOnDemand }),
    );
    check(`format 9: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("parts-1/verify.mjs"), "verify", store("parts-1", name), { loadOnDemand }),
    );
    check(`format 10: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("parts-2/verify.mjs"), "verify", store("parts-2", name), { loadOnDemand }),
    );
    check(`allkeys-auto: ${name}, loadOnDemand: ${loadOnDemand}`, () =>
      callIn("Node", fixture("auto-1/verify.mjs"), "verify", store("auto-1", name), name, { loadOnDemand }),
    );
  }
}

const scenario = (release, name) => fixture(release, "scenarios", `${name}.mjs`);
const recorded = (release) => readJson(fixture(release, "recorded.json"));

/** For each release, the one whose scenarios it ran. */
const SCENARIO_SOURCES = {
  "05911d7": "05911d7",
  "371eb1d": "371eb1d",
  d66b8d7: "371eb1d",
  ac7ca0e9: "371eb1d",
  "7b237e98": "371eb1d",
};

for (const [release, source] of Object.entries(SCENARIO_SOURCES)) {
  check(`${release}: cache, Keyv, unstorage, Next.js and Hono entries`, () =>
    callIn("Node", scenario(source, "entries"), "verify", store(release, "entries"), recorded(release).entries),
  );

  check(`${release}: openCluster directory`, () =>
    callIn("Node", scenario(source, "threads"), "verify", store(release, "threads")),
  );
}

// These tests run at once, because they mostly wait for timers. All releases wrote the stores with 05911d7's scenarios.
describe("replicas and workers", { concurrency: true }, () => {
  for (const release of Object.keys(SCENARIO_SOURCES)) {
    check(`${release}: master and replica directories`, () =>
      callIn("Node", scenario("05911d7", "replication"), "verify", store(release, "replication")),
    );

    check(`${release}: --workers directory`, async () => {
      const directory = store(release, "workers");
      // Workers may dial the stored ports before they learn the new ones. Substitute unused ports that this test has reserved.
      const unused = await freePort(3);
      for (const worker of readdirSync(directory)) {
        const path = join(directory, worker, "nodes.conf");
        const substitute = (_, port) => `:${unused + (port % 3)}@${unused + (port % 3) + 10_000}`;
        writeFileSync(path, readFileSync(path, "utf8").replace(/:(\d+)@\d+/g, substitute));
      }
      return callIn(
        "Node",
        scenario("05911d7", "workers"),
        "verify",
        directory,
        cli,
        await freePort(3),
        recorded(release).workers,
      );
    });
  }
});

check("05911d7: Durable Object cluster", async () => {
  const worker = scenario("05911d7", "object-cluster");
  const state = emptyDirectory();
  await requestOnce(
    helper("restore-worker.mjs"),
    state,
    "/cluster",
    readJson(fixture("05911d7/stores/object-cluster.json")),
  );
  return [
    ...(await requestOnce(worker, state, "/verify-and-reshard", recorded("05911d7").objectCluster)),
    ...(await requestOnce(worker, state, "/verify-resharded", {})),
  ];
});

const inDeno = (name, release, file, ...args) =>
  callIn("Deno", scenario("371eb1d", "deno"), name, fixture(release, "stores", file), ...args);

for (const release of ["371eb1d", "d66b8d7", "ac7ca0e9", "7b237e98"]) {
  check(`${release}: Durable Object settings and cluster`, async () => {
    const state = emptyDirectory();
    await requestOnce(
      helper("restore-worker.mjs"),
      state,
      "/cluster",
      readJson(fixture(release, "stores/objects.json")),
    );
    return requestOnce(scenario("371eb1d", "objects"), state, "/verify", recorded(release).objects);
  });

  check(`${release}: cachelet/deno`, () =>
    inDeno("verify", release, "shared.json.br", readJson(fixture("371eb1d/shared-contents.json"))),
  );
}

check("371eb1d: cachelet/deno opens a snapshot with a hash of 100,000 fields", () =>
  inDeno("verifyLargeHash", "371eb1d", "shared-large-hash.json.br"),
);

const compressedStore = (release, name) => readCompressed(fixture(release, "stores", `${name}.json.br`));

check("d66b8d7: maxstorage in files", async () => {
  const { files, contents } = compressedStore("d66b8d7", "maxstorage");
  const { verify } = await load(scenario("d66b8d7", "values-files"));
  return verify(emptyDirectory(), files, contents);
});

check("d66b8d7: a full pack of stored values", async () => {
  const { verifyFullPack } = await load(scenario("d66b8d7", "values-files"));
  return verifyFullPack(emptyDirectory(), compressedStore("d66b8d7", "full-pack"));
});

check("d66b8d7: maxstorage in a Durable Object", () => {
  const { object, contents } = compressedStore("d66b8d7", "maxstorage");
  return requestOnce(scenario("d66b8d7", "values-object"), undefined, "/verify", { dumps: object, contents });
});

for (const release of ["d66b8d7", "ac7ca0e9", "7b237e98"]) {
  check(`${release}: the witness of a restored cluster, and Better Auth entries`, async () => {
    const { objects, epochs } = compressedStore(release, "witness");
    const state = emptyDirectory();
    await requestOnce(helper("restore-worker.mjs"), state, "/cluster", objects);
    return requestOnce(scenario("d66b8d7", "witness"), state, "/verify", epochs);
  });

  check(`${release}: NextCacheObject`, async () => {
    const state = emptyDirectory();
    await requestOnce(helper("restore-worker.mjs"), state, "/object", {
      name: "next",
      ...compressedStore(release, "open-next"),
    });
    return requestOnce(scenario("d66b8d7", "open-next"), state, "/verify");
  });
}

for (const release of ["ac7ca0e9", "7b237e98"]) {
  const pages = compressedStore(release, "pages");

  check(`${release}: pages in files`, async () => {
    const { verify } = await load(scenario("ac7ca0e9", "pages-files"));
    return verify(emptyDirectory(), pages.files, pages.contents);
  });

  check(`${release}: pages in a Durable Object`, () =>
    requestOnce(scenario("ac7ca0e9", "pages-object"), undefined, "/verify", {
      dumps: pages.object,
      contents: pages.contents,
    }),
  );

  check(`${release}: a CacheletObject with more sessions than memory`, async () => {
    const state = emptyDirectory();
    const verify = (contents) => requestOnce(scenario("ac7ca0e9", "paged-object"), state, "/verify", contents);
    await requestOnce(helper("restore-worker.mjs"), state, "/object", { name: "app", tables: pages.cacheletObject });
    const asReleased = await verify(pages.contents.sessions);
    const afterWrites = await verify(asReleased.contents);
    return [...asReleased.problems, ...afterWrites.problems];
  });

  check(`${release}: rate limit counters and a lock`, () =>
    callIn("Node", scenario("ac7ca0e9", "counters"), "verify", store(release, "counters")),
  );
}

check("7b237e98: versioned entries, a Hono session with a Date and a Set, and rateLimit() counters", () =>
  callIn(
    "Node",
    scenario("7b237e98", "libraries"),
    "verify",
    store("7b237e98", "libraries"),
    recorded("7b237e98").libraries,
  ),
);

check("7b237e98: directories of cachelet serve", async () =>
  callIn("Node", scenario("7b237e98", "server"), "verify", store("7b237e98", "server"), cli, await freePort()),
);

check("7b237e98: a class's own alarm", async () => {
  const state = emptyDirectory();
  const dump = readJson(fixture("7b237e98/stores/alarm.json"));
  await requestOnce(helper("restore-worker.mjs"), state, "/object", { name: "timer", ...dump });
  return requestOnce(scenario("7b237e98", "alarm"), state, "/verify");
});
