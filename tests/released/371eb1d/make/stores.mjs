// Wrote contents.json, shared-contents.json, recorded.json, and stores/ except for the large hash. See ../README.md.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { cpSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../../js/ports.mjs";
import { callIn, cli, withWorker } from "../../../js/released/runtimes.mjs";
import { emptyDirectory, fixture, packageDirectory } from "../../../js/released/workspace.mjs";
import { output, write, writeJson } from "./output.mjs";

rmSync(output("stores"), { recursive: true, force: true });

// The generator of 653a8b7 writes every kind of store. Run a copy of it next to a different fill.mjs.
symlinkSync(output("../../js/chromium.mjs"), fixture("../js/chromium.mjs"));
cpSync(fixture("653a8b7/make.mjs"), fixture("generator/make.mjs"));
let generator = readFileSync(fixture("generator/make.mjs"), "utf8");
for (const [from, to] of [
  // A Durable Object's table now has a rowid.
  ["SELECT name, part, bytes FROM cachelet ORDER BY name, part", "SELECT * FROM cachelet ORDER BY id"],
  ["({ name, part, bytes }) => [name, part,", "({ id, name, part, bytes }) => [id, name, part,"],
  // Asynchronous stores reject loadOnDemand.
  ...["denoKV", "workersKV", "indexedDB"].map((name) => [
    `storage: ${name}(`,
    `loadOnDemand: false, storage: ${name}(`,
  ]),
  // Otherwise Miniflare downloads the contents of `request.cf`.
  ["new Miniflare({", "new Miniflare({ cf: false,"],
]) {
  assert.ok(generator.includes(from), from);
  generator = generator.replace(from, to);
}
writeFileSync(fixture("generator/make.mjs"), generator);

/** files-killed has none of this data, and only synchronous stores load on demand. */
const OMITTED = {
  plain: /files-killed$/,
  "on-demand": /files-killed$|\.(?:rdb|aof)$|(?:-kv|indexeddb)\.json$/,
};
const contents = Object.entries(OMITTED).map(([variant, omitted]) => {
  writeFileSync(
    fixture("generator/fill.mjs"),
    `import { variants } from "../371eb1d/make/fill.mjs";
export const { fill, options, packed } = variants["${variant}"];`,
  );
  const target = emptyDirectory();
  execFileSync(process.execPath, [fixture("generator/make.mjs"), packageDirectory, target], { stdio: "inherit" });
  const filter = (path) => !omitted.test(path);
  cpSync(join(target, "stores"), output(`stores/${variant}`), { recursive: true, filter });
  return readFileSync(join(target, "contents.json"), "utf8");
});
assert.equal(contents[0], contents[1]);
write("contents.json", contents[0]);

const scenario = (name, release = "371eb1d") => fixture(release, `scenarios/${name}.mjs`);
const create = (name, release, ...args) =>
  callIn("Node", scenario(name, release), "create", output(`stores/${name}`), ...args);

const shared = await callIn("Deno", scenario("deno"), "create", output("stores/shared.json.br"));
write("shared-contents.json", JSON.stringify(shared));

await create("threads");
await create("replication", "05911d7");
const { objects, recorded } = await withWorker(scenario("objects"), {}, (request) => request("/create", {}));
write("stores/objects.json", JSON.stringify(objects));
writeJson("recorded.json", {
  entries: await create("entries"),
  workers: await create("workers", "05911d7", cli, await freePort(3)),
  objects: recorded,
});
