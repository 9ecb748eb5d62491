// Wrote stores/, contents.json, position.json and recorded.json. See ../README.md.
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
const contents = [2, 3].map((format) => {
  writeFileSync(
    fixture("generator/fill.mjs"),
    `import { formats } from "../05911d7/make/fill.mjs";
export const { fill, options, packed } = formats[${format}];`,
  );
  const target = emptyDirectory();
  execFileSync(process.execPath, [fixture("generator/make.mjs"), packageDirectory, target], {
    stdio: "inherit",
    env: { ...process.env, CLOUDFLARE_CF_FETCH_ENABLED: "false" },
  });
  // files-killed is always format 1, and exported files do not depend on the format.
  const omitted = format === 2 ? /files-killed$/ : /files-killed$|\.(?:rdb|aof)$/;
  cpSync(join(target, "stores"), output(`stores/format-${format}`), {
    recursive: true,
    filter: (path) => !omitted.test(path),
  });
  return readFileSync(join(target, "contents.json"), "utf8");
});
assert.equal(contents[0], contents[1]);
write("contents.json", contents[0]);

const [, master_replid, master_repl_offset] = /\0([\da-f]{40}) (\d+)/.exec(
  readFileSync(output("stores/format-3/files/manifest"), "latin1"),
);
writeJson("position.json", { master_replid, master_repl_offset });

const scenario = (name) => fixture(`05911d7/scenarios/${name}.mjs`);
const create = (name, ...args) => callIn("Node", scenario(name), "create", output(`stores/${name}`), ...args);
await create("threads");
await create("replication");
const { objects, status } = await withWorker(scenario("object-cluster"), {}, (request) => request("/create", {}));
writeJson("stores/object-cluster.json", objects);
writeJson("recorded.json", {
  entries: await create("entries"),
  workers: await create("workers", cli, await freePort(3)),
  objectCluster: status,
});
