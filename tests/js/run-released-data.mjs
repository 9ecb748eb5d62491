// Stores that earlier releases wrote (tests/released), opened by the present package in the runtime of each: every value, encoding and
// expiry is there; what is written then is, too.
// needs: chromium
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { dirname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { build } from "esbuild";
import { Miniflare } from "miniflare";
import { root as project } from "../../js/scripts/shell.mjs";
import { launch } from "./chromium.mjs";
import { summary } from "./harness.mjs";
import { uncorrected } from "../released/corrected.mjs";
import { installed } from "./package.mjs";

const folder = join(installed(), "suite-released");
rmSync(folder, { recursive: true, force: true });
cpSync(join(project, "tests/released"), folder, { recursive: true });
const work = mkdtempSync(join(folder, "data-"));
const wasm = readFileSync(join(dirname(folder), "node_modules/cachelet/dist/wasm/cachelet.wasm"));
const counts = { passed: 0, failed: 0, skipped: 0, failures: [] };

/** Counts a store as opened well where nothing is told of it. */
async function store(name, open) {
  let told;
  try {
    told = uncorrected(name, await open());
  } catch (error) {
    told = [String(error.stack ?? error)];
  }
  if (told.length === 0) counts.passed++;
  else (counts.failed++, counts.failures.push(`${name}\n  ${told.slice(0, 20).join("\n  ")}`));
  console.log(`${told.length === 0 ? "ok  " : "FAIL"} ${name}`);
}

/** A copy of a directory as its last owner left it: its lock is old. */
function copied(from, name) {
  const path = join(work, name);
  cpSync(from, path, { recursive: true });
  for (const file of readdirSync(path)) if (file.startsWith(".lock-")) utimesSync(join(path, file), 0, 0);
  return path;
}

const bundle = async (name, text, condition) => {
  writeFileSync(join(folder, name), text);
  const { outputFiles } = await build({
    entryPoints: [join(folder, name)],
    bundle: true,
    write: false,
    format: condition === "workerd" ? "esm" : "iife",
    target: "es2022",
    conditions: [condition],
    external: ["*.wasm", "cloudflare:*"],
    logLevel: "error",
  });
  return outputFiles[0].text;
};

async function inNode(release, stores, contents) {
  writeFileSync(
    join(folder, "node.mjs"),
    'export * from "cachelet";\nexport * from "cachelet/rdb";\nexport * from "cachelet/storage/files";\nexport * from "./steps.mjs";\nexport * from "./read.mjs";\n',
  );
  const { contentsOf, differences, files, importRdb, leftAt, open, steps } = await import(
    pathToFileURL(join(folder, "node.mjs"))
  );
  await store(`${release}: files, in Node`, () => {
    const path = copied(join(stores, "files"), "node");
    return steps(() => open({ storage: files(path) }), contents);
  });
  await store(`${release}: files whose program was killed, in Node`, async () => {
    const path = copied(join(stores, "files-killed"), "killed");
    const db = await open({ storage: files(path) });
    try {
      const expected = {
        0: {
          list: { type: "list", encoding: "listpack", value: Array.from({ length: 99 }, (_, index) => String(index)) },
        },
      };
      return [
        ...differences(await contentsOf(db), expected),
        ...(db.recovered.cut ? [] : ["the torn end was not told"]),
      ];
    } finally {
      await db.close();
    }
  });
  for (const file of ["dump.rdb", "appendonly.aof"]) {
    await store(`${release}: ${file}`, async () => {
      const db = await open();
      try {
        await importRdb(db, readFileSync(join(stores, file)));
        return differences(await contentsOf(db), leftAt(contents, Date.now()));
      } finally {
        await db.close();
      }
    });
  }
}

/** A store with libraries of functions: what they answer for a counter. */
async function withFunctions(release, answers) {
  const { files, open } = await import(pathToFileURL(join(folder, "node.mjs")));
  await store(`${release}: functions, in Node`, async () => {
    const path = copied(join(folder, release, "stores/files"), "functions");
    const told = [];
    // What was read is written anew before it is read again.
    for (let times = 0; times < 2; times++) {
      const db = await open({ storage: files(path), config: { save: "" } });
      for (const [name, answer] of Object.entries(answers)) {
        const given = db.fcall(name, "count");
        if (given !== answer + times * Object.keys(answers).length) told.push(`${name} answers ${given}`);
      }
      await db.portable().save();
      await db.close();
    }
    return told;
  });
}

/** A store whose snapshot has its place in a stream of replication: those who followed go on from there. */
async function withPosition(release, place) {
  const { files, open } = await import(pathToFileURL(join(folder, "node.mjs")));
  await store(`${release}: a place in a stream, in Node`, async () => {
    const path = copied(join(folder, release, "stores/files"), "position");
    const db = await open({ storage: files(path), config: { appendonly: "no", save: "" } });
    const told = db.call("INFO", "replication");
    await db.close();
    const wanted = [
      `master_replid2:${place.master_replid}`,
      `second_repl_offset:${Number(place.master_repl_offset) + 1}`,
    ];
    return wanted.filter((line) => !told.split("\r\n").includes(line)).map((line) => `INFO lacks ${line}`);
  });
}

async function inDeno(release, stores) {
  const deno = process.env.CACHELET_DENO ?? join(project, "node_modules/.bin/deno");
  const run = (name, text) => {
    writeFileSync(
      join(folder, name),
      `import { open } from "cachelet";\nimport { steps, unpacked } from "./steps.mjs";\nconst read = (path) => JSON.parse(Deno.readTextFileSync(path));\nconst contents = read(${JSON.stringify(join(release, "contents.json"))});\n${text}`,
    );
    const done = spawnSync(
      deno,
      ["run", "-A", "--quiet", "--unstable-kv", "--node-modules-dir=manual", join(folder, name)],
      { encoding: "utf8", cwd: dirname(folder), env: { ...process.env, NO_COLOR: "1" } },
    );
    return done.status === 0 ? JSON.parse(done.stdout) : [done.stderr];
  };
  const name = release.split("/").at(-1);
  await store(`${name}: files, in Deno`, () => {
    const path = copied(join(stores, "files"), "deno");
    return run(
      "files.mjs",
      `import { files } from "cachelet/storage/files";
console.log(JSON.stringify(await steps(() => open({ storage: files(${JSON.stringify(path)}) }), contents)));
`,
    );
  });
  await store(`${name}: Deno KV`, () =>
    run(
      "kv.mjs",
      `import { denoKV } from "cachelet/storage/deno-kv";
const path = ${JSON.stringify(join(work, "kv.db"))};
const kv = await Deno.openKv(path);
for (const [key, record] of read(${JSON.stringify(join(stores, "deno-kv.json"))}).records) await kv.set(key, unpacked(record));
kv.close();
contents[0].long = { type: "string", encoding: "raw", value: "l".repeat(70_000) };
console.log(JSON.stringify(await steps(() => open({ storage: denoKV(path) }), contents)));
`,
    ),
  );
}

async function inWorkers(release, stores) {
  const start = async (name, text) =>
    new Miniflare({
      compatibilityDate: "2026-04-01",
      modules: [
        { type: "ESModule", path: "platform/worker.mjs", contents: await bundle(name, text, "workerd") },
        { type: "CompiledWasm", path: "wasm/cachelet.wasm", contents: wasm },
      ],
      modulesRoot: "/",
      durableObjects: { CACHE: { className: "Cache", useSQLite: true } },
      durableObjectsPersist: join(work, "objects"),
      kvNamespaces: ["KV"],
      kvPersist: join(work, "kv"),
    });
  /** Asks a worker of its own, so that what it has in memory does not count. */
  const ask = async (name, text, path, body) => {
    const miniflare = await start(name, text);
    try {
      const response = await miniflare.dispatchFetch(`http://worker${path}`, { method: "POST", body });
      const answer = await response.text();
      return response.ok ? JSON.parse(answer) : [answer];
    } finally {
      await miniflare.dispose();
    }
  };
  const fetchObject = "env.CACHE.get(env.CACHE.idFromName('released')).fetch(request)";
  const restoring = `import { DurableObject } from "cloudflare:workers";
import { unpacked } from "./steps.mjs";
export class Cache extends DurableObject {
  async fetch(request) {
    const { schema, records } = await request.json();
    const { sql } = this.ctx.storage;
    sql.exec(schema);
    for (const [name, part, record] of records) sql.exec("INSERT INTO cachelet VALUES (?, ?, ?)", name, part, unpacked(record));
    return Response.json([]);
  }
}
export default {
  async fetch(request, env) {
    if (new URL(request.url).pathname === "/object") return ${fetchObject};
    for (const [name, record] of (await request.json()).records) await env.KV.put(name, unpacked(record));
    return Response.json([]);
  },
};
`;
  const opening = `import { open } from "cachelet";
import { CacheletObject } from "cachelet/durable-object";
import { workersKV } from "cachelet/storage/workers-kv";
import { step } from "./steps.mjs";
export class Cache extends CacheletObject {
  async fetch(request) {
    return Response.json(await step(this.db, await request.json(), Number(new URL(request.url).searchParams.get("step"))));
  }
}
export default {
  async fetch(request, env) {
    const url = new URL(request.url);
    if (url.pathname === "/object") return ${fetchObject};
    const db = await open({ storage: workersKV(env.KV), config: { save: "" } });
    const told = await step(db, await request.json(), Number(url.searchParams.get("step")), { logs: false });
    await db.close();
    return Response.json(told);
  },
};
`;
  const { STEPS } = await import(pathToFileURL(join(folder, "steps.mjs")));
  const contents = readFileSync(join(release, "contents.json"));
  for (const [title, path, file] of [
    ["Durable Object", "/object", "durable-object.json"],
    ["Workers KV", "/kv", "workers-kv.json"],
  ]) {
    await store(`${release.split("/").at(-1)}: ${title}`, async () => {
      const told = await ask("restoring.mjs", restoring, path, readFileSync(join(stores, file)));
      for (let number = 0; number < STEPS; number++)
        told.push(...(await ask("opening.mjs", opening, `${path}?step=${number}`, contents)));
      return told;
    });
  }
}

async function inBrowser(release, stores) {
  const common = `import { open } from "cachelet";
import { steps, unpacked } from "./steps.mjs";
const read = (path) => fetch(path).then((response) => response.json());
const opened = async (storage) => {
  const module = await WebAssembly.compileStreaming(fetch("/cachelet.wasm"));
  return steps(() => open({ module, storage: storage() }), await read("/contents.json"));
};
`;
  const page = `${common}import { indexedDB } from "cachelet/storage/indexeddb";
window.indexeddb = async () => {
  const { database, version, store, records } = await read("/indexeddb.json");
  await new Promise((resolve, reject) => {
    const request = window.indexedDB.open(database, version);
    request.onupgradeneeded = () => {
      const objects = request.result.createObjectStore(store);
      for (const [key, record] of records) objects.put(unpacked(record), key);
    };
    request.onsuccess = () => resolve(request.result.close());
    request.onerror = () => reject(request.error);
  });
  return opened(() => indexedDB("released"));
};
window.opfs = () => new Promise((done) => (new Worker("/worker.js").onmessage = ({ data }) => done(data)));
`;
  const worker = `${common}import { opfs } from "cachelet/storage/opfs";
(async () => {
  const folder = await (await navigator.storage.getDirectory()).getDirectoryHandle("released", { create: true });
  for (const [name, record] of (await read("/opfs.json")).records) {
    const file = await (await folder.getFileHandle(name, { create: true })).createSyncAccessHandle();
    file.write(unpacked(record), { at: 0 });
    file.close();
  }
  return opened(() => opfs("released"));
})().catch((error) => [String(error.stack)]).then((told) => postMessage(told));
`;
  const served = {
    "/page.js": await bundle("page.mjs", page, "browser"),
    "/worker.js": await bundle("worker.mjs", worker, "browser"),
    "/contents.json": readFileSync(join(release, "contents.json")),
  };
  for (const name of ["indexeddb", "opfs"]) served[`/${name}.json`] = readFileSync(join(stores, `${name}.json`));
  const server = createServer((request, response) => {
    if (request.url === "/cachelet.wasm") return response.setHeader("content-type", "application/wasm").end(wasm);
    response.setHeader(
      "content-type",
      request.url.endsWith(".js")
        ? "text/javascript"
        : request.url.endsWith(".json")
          ? "application/json"
          : "text/html",
    );
    response.end(
      served[request.url] ??
        '<!doctype html><meta charset="utf-8"><link rel="icon" href="data:,"><title>released</title><script src="/page.js"></script>',
    );
  });
  await new Promise((listening) => server.listen(0, "127.0.0.1", listening));
  const browser = await launch();
  try {
    const tab = await browser.newPage();
    await tab.goto(`http://127.0.0.1:${server.address().port}/`);
    const name = release.split("/").at(-1);
    await store(`${name}: IndexedDB, in Chromium`, () => tab.evaluate(() => window.indexeddb()));
    await store(`${name}: OPFS, in Chromium`, () => tab.evaluate(() => window.opfs()));
  } finally {
    await browser.close();
    server.close();
  }
}

try {
  for (const name of readdirSync(folder).filter((name) => existsSync(join(folder, name, "contents.json")))) {
    const release = join(folder, name);
    const stores = join(release, "stores");
    await inNode(name, stores, JSON.parse(readFileSync(join(release, "contents.json"), "utf8")));
    await inDeno(release, stores);
    await inWorkers(release, stores);
    await inBrowser(release, stores);
  }
  for (const name of readdirSync(folder).filter((name) => existsSync(join(folder, name, "functions.json")))) {
    await withFunctions(name, JSON.parse(readFileSync(join(folder, name, "functions.json"), "utf8")));
  }
  for (const name of readdirSync(folder).filter((name) => existsSync(join(folder, name, "position.json")))) {
    await withPosition(name, JSON.parse(readFileSync(join(folder, name, "position.json"), "utf8")));
  }
  console.log(summary(counts));
  process.exitCode = counts.failed > 0 || counts.passed === 0 ? 1 : 0;
} finally {
  rmSync(work, { recursive: true, force: true, maxRetries: 5 });
}
