// Whole programs on directories of files: killed while they write, starting at once, on a full disk, without permission.
// Runs in Node; `command` starts a program of Node or Deno.
import { spawn, spawnSync } from "node:child_process";
import { chmodSync, mkdirSync, mkdtempSync, rmSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { bytesOf } from "./suite.mjs";

/** Times that a writing program is killed. */
const KILLS = Number(process.env.CACHELET_KILLS ?? 6);

const imports = `import { check, work } from "./js/storage/records.mjs";
import { bytesOf } from "./js/storage/suite.mjs";
import process from "node:process";
`;

/**
 * Programs that write and are killed. `source` is the beginning of a module that has `open(path)`, which promises a store
 * that is this program's; `fresh` makes paths.
 */
export const killing = ({ folder, command, source, fresh, name = "writer" }) => (test) => {
  const writer = join(folder, `${name}.mjs`);
  writeFileSync(
    writer,
    `${imports}${source}
const store = await open(process.argv[2]);
const first = await check(store, Number(process.argv[3]));
console.log("open");
if (process.argv[4]) {
  await store.close();
  process.exit(0);
}
await work(store, first, (index) => void console.log(String(index)));
`,
  );

  test(`killed ${KILLS} times while it writes: what was acknowledged is there, nothing that was put is torn`, async (t) => {
    const path = fresh();
    let acknowledged = -1;
    for (let kill = 0; kill < KILLS; kill++) {
      const child = spawn(command[0], [...command.slice(1), writer, path, String(acknowledged)], { stdio: ["ignore", "pipe", "inherit"], cwd: folder });
      const ended = new Promise((done) => child.once("close", (code, signal) => done(signal ?? code)));
      const target = acknowledged + 20 + ((kill * 37) % 100);
      for await (const line of createInterface({ input: child.stdout })) {
        if (line !== "open") acknowledged = Number(line);
        // The writer does not wait for this reader, so the signal interrupts a later write.
        if (acknowledged >= target) child.kill("SIGKILL");
      }
      t.equal(await ended, "SIGKILL");
    }
    const last = spawnSync(command[0], [...command.slice(1), writer, path, String(acknowledged), "only check"], { encoding: "utf8", cwd: folder });
    t.equal([last.status, last.stderr], [0, ""]);
  }, 90_000 + 5_000 * KILLS);
};

/**
 * A database on a disk that is full. `storage` is the source of an expression that makes a storage below `path`. One that is `stuck`
 * needs room from outside to write anything, also less than before.
 */
export const full = ({ root, folder, command, source, storage, megabytes = 1, stuck = false }) => (test) => {
  const program = join(folder, "full.mjs");
  writeFileSync(
    program,
    `import { open } from "cachelet";
import { restHandler } from "cachelet/http";
import process from "node:process";
import { rmSync, writeFileSync } from "node:fs";
${source}
const path = process.argv[2];
const ballast = path + "/ballast";
writeFileSync(ballast, new Uint8Array(${megabytes * (stuck ? 700_000 : 300_000)}));
const db = await open({ storage: ${storage}, config: { appendfsync: "always", save: "" } });
const client = db.asyncClient();
const rest = restHandler(db, { token: null });
const ask = async (...command) => Object.values(await (await rest(new Request("http://localhost/", { method: "POST", body: JSON.stringify(command) }))).json())[0];
const word = (promise) => promise.then(String, (error) => error.code ?? error.name);
/** What a connection is answered. */
const said = (line) =>
  new Promise((done) => {
    const text = (bytes) => done(new TextDecoder().decode(bytes).split(/[ \\r]/, 1)[0]);
    const connection = db.instance.connect({ write: (bytes) => (text(bytes), true), close: () => done("closed") }, {});
    connection.receive(new TextEncoder().encode(line + "\\r\\n"));
  });
const told = {};
const value = "x".repeat(50_000);
let written = 0;
for (told.first = "OK"; told.first === "OK"; written++) told.first = await word(client.set("k" + written, value));
// What was refused is in memory, and said not to be durable.
told.written = written - 1;
told.reads = [await word(client.strlen("k1")), db.strlen("k1"), await ask("STRLEN", "k1"), await said("STRLEN k1")];
told.writes = [await word(client.set("k1", "")), await ask("SET", "k1", ""), await said("SET k1 x"), await word(client.del("k1"))].map((text) => text.split(" ")[0]);
if (!${stuck}) {
  // Without its log the database takes deletions, and what is left fits.
  db.call("CONFIG", "SET", "appendonly", "no");
  for (let key = 1; key < written; key++) db.del("k" + key);
  told.saved = await word(client.save());
  db.call("CONFIG", "SET", "appendonly", "yes");
  told.after = await word(client.set("after", "1"));
}
// Room that is made outside is used by itself.
for (let key = 0; (await word(client.set("more" + key, value))) === "OK"; key++);
rmSync(ballast);
for (let tries = 0; tries < 100 && (told.again = await word(client.set("again", "1"))) !== "OK"; tries++) await new Promise((wake) => setTimeout(wake, 100));
await db.close();
const next = await open({ storage: ${storage} });
told.found = [next.strlen("k0"), next.strlen("k1"), next.get("again")];
await next.close();
console.log(JSON.stringify(told));
`,
  );
  test("a database on a full disk: reads answer, writes are refused, and room that is made is used", (t) => {
    const directory = mkdtempSync(join(root, "full-"));
    if (spawnSync("mount", ["-t", "tmpfs", "-o", `size=${megabytes}m`, "none", directory]).status !== 0) t.skip("no small file system can be mounted here");
    try {
      const done = spawnSync(command[0], [...command.slice(1), program, directory], { encoding: "utf8", cwd: folder, timeout: 30_000 });
      t.equal([done.status, done.stderr], [0, ""]);
      const { written, ...told } = JSON.parse(done.stdout);
      t.ok(written > 3, `${written}`);
      t.equal(told, {
        first: "StorageError",
        reads: ["50000", 50000, 50000, ":50000"],
        writes: ["MISCONF", "MISCONF", "-MISCONF", "MISCONF"],
        ...(stuck ? {} : { saved: "OK", after: "OK" }),
        again: "OK",
        found: [50000, stuck ? 50000 : 0, "1"],
      });
    } finally {
      spawnSync("umount", [directory]);
    }
  }, 120_000);
};

export const processes = ({ root, folder, command }) => (test) => {
  const fresh = () => mkdtempSync(join(root, "killed-"));
  const source = 'import { files } from "cachelet/storage/files";\n';
  const program = (name, text) => {
    const path = join(folder, `${name}.mjs`);
    writeFileSync(path, `${imports}${source}${text}`);
    return path;
  };
  const start = (path, args) => spawn(command[0], [...command.slice(1), path, ...args], { stdio: ["ignore", "pipe", "inherit"], cwd: folder });

  killing({ folder, command, source: `${source}const open = (path) => files(path).open();`, fresh })(test);

  test("of programs that open an abandoned directory at once, one has it at a time", async (t) => {
    const directory = fresh();
    const opener = program(
      "opener",
      `import { existsSync, readFileSync, writeFileSync } from "node:fs";
let opened = 0;
console.log("ready");
while (!existsSync(process.argv[2] + "/go")) {}
while (opened < 50) {
  let store;
  try {
    store = files(process.argv[2] + "/db").open();
  } catch (error) {
    if (error.name !== "StorageTakenError") throw error;
    continue;
  }
  // Who has it alone reads what it wrote.
  const mine = new TextEncoder().encode(String(process.pid));
  store.write([{ kind: "put", name: "owner", bytes: mine }], false);
  for (let times = 0; times < 20; times++) if (new TextDecoder().decode(store.get("owner")) !== String(process.pid)) throw new Error("not alone");
  opened++;
  store.close();
}
console.log(String(opened));
`,
    );
    mkdirSync(join(directory, "db"));
    writeFileSync(join(directory, "db/.lock-3"), JSON.stringify({ pid: 2 ** 22 + 7, host: "gone" }));
    utimesSync(join(directory, "db/.lock-3"), 0, 0);
    const children = [0, 1, 2].map(() => start(opener, [directory]));
    const lines = children.map((child) => {
      const told = [];
      createInterface({ input: child.stdout }).on("line", (line) => told.push(line));
      return told;
    });
    const codes = children.map((child) => new Promise((done) => child.once("close", done)));
    await t.until(() => lines.every((told) => told.includes("ready")));
    writeFileSync(join(directory, "go"), "");
    t.equal(await Promise.all(codes), [0, 0, 0]);
    const opened = lines.map((told) => Number(told.at(-1)));
    t.equal(opened, [50, 50, 50]);
  });

  const filler = program(
    "filler",
    `const store = files(process.argv[2]).open();
store.write([{ kind: "put", name: "kept", bytes: bytesOf(1000) }], true);
const record = bytesOf(3000);
let whole = 0;
const failures = {};
for (;;) {
  try {
    store.write([{ kind: "append", name: "log", bytes: record }], true);
    whole++;
  } catch (error) {
    failures.append = [error.name, error.message];
    break;
  }
}
try {
  store.write([{ kind: "put", name: "kept", bytes: bytesOf(3_000_000) }], true);
} catch (error) {
  failures.put = [error.name, error.message];
}
// A record that fits goes behind the last whole one.
const log = store.get("log");
const room = process.argv[3] === "room";
if (room) {
  store.write([{ kind: "delete", name: "kept" }], true);
  store.write([{ kind: "append", name: "log", bytes: bytesOf(200, 9) }], true);
}
console.log(JSON.stringify({ whole, failures, length: log.length, after: store.get("log").length, kept: store.get("kept")?.length, list: store.list("") }));
store.close();
`,
  );
  const filled = (t, done) => {
    t.equal(done.status, 0, done.stderr);
    const told = JSON.parse(done.stdout);
    t.ok(told.whole > 1);
    t.equal(told.length, told.whole * 3000, "what failed is cut off");
    return told;
  };

  test("on a full disk a write fails by name, leaves no part, and the next one that fits succeeds", (t) => {
    const directory = fresh();
    if (spawnSync("mount", ["-t", "tmpfs", "-o", "size=256k", "none", directory]).status !== 0) t.skip("no small file system can be mounted here");
    try {
      const told = filled(t, spawnSync(command[0], [...command.slice(1), filler, join(directory, "db"), "room"], { encoding: "utf8", cwd: folder }));
      t.equal(told.failures.append, ["StorageError", `cannot append to ${directory}/db/log: the disk is full (ENOSPC)`]);
      t.equal(told.failures.put, ["StorageError", `cannot write ${directory}/db/kept: the disk is full (ENOSPC)`]);
      t.equal(told.after, told.length + 200);
      t.equal(told.list, ["log"]);
    } finally {
      spawnSync("umount", [directory]);
    }
  });

  test("where files may not be longer it says so", (t) => {
    const directory = fresh();
    const done = spawnSync("sh", ["-c", `trap '' XFSZ; ulimit -f 64; exec "$@"`, "sh", ...command, filler, join(directory, "db")], { encoding: "utf8", cwd: folder });
    const told = filled(t, done);
    t.equal(told.failures.append[0], "StorageError");
    // Deno has no code for it.
    t.ok([`cannot append to ${directory}/db/log: file too large (EFBIG)`, `cannot append to ${directory}/db/log: File too large (os error 27)`].includes(told.failures.append[1]), told.failures.append[1]);
    t.equal(told.kept, 1000);
  });

  test("without permission it names what it may not touch", (t) => {
    const opener = program(
      "forbidden",
      `// To root nothing is forbidden.
if (!globalThis.Deno && process.getuid() === 0) process.setuid(65534);
try {
  files(process.argv[2]).open();
  console.log("opened");
} catch (error) {
  console.log(error.name + ": " + error.message);
}
`,
    );
    if (t.runtime === "deno") {
      const forbidden = command.filter((word) => !word.startsWith("--allow-write"));
      const done = spawnSync(forbidden[0], [...forbidden.slice(1), opener, join(root, "forbidden")], { encoding: "utf8", cwd: folder });
      t.ok(/^StorageError: cannot make .*\/forbidden: Requires write access to/.test(done.stdout), done.stdout + done.stderr);
      return;
    }
    const directory = mkdtempSync(join(tmpdir(), "cachelet-"));
    try {
      chmodSync(directory, 0o555);
      const done = spawnSync(command[0], [...command.slice(1), opener, directory], { encoding: "utf8", cwd: folder });
      t.equal(done.stdout, `StorageError: cannot lock ${directory}: permission denied (EACCES)\n`, done.stderr);
      const below = spawnSync(command[0], [...command.slice(1), opener, join(directory, "below")], { encoding: "utf8", cwd: folder });
      t.equal(below.stdout, `StorageError: cannot make ${directory}/below: permission denied (EACCES)\n`, below.stderr);
    } finally {
      rmSync(directory, { recursive: true, force: true });
    }
  });
};
