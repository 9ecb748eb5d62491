// Wrote the stores of scenarios/, and those of the scenarios of d66b8d7 and ac7ca0e9. See ../README.md.
import { rmSync, writeFileSync } from "node:fs";
import { freePort } from "../../../js/ports.mjs";
import { callIn, cli, withWorker } from "../../../js/released/runtimes.mjs";
import { fixture, load, readJson } from "../../../js/released/workspace.mjs";
import { output, patch } from "./reuse.mjs";

// The stores with keys of every type also get collections in parts, which need format 10.
patch("../ac7ca0e9/scenarios/pages-data.mjs", [
  ["const FAR =", 'import { PARTS } from "../../7b237e98/make/parts-data.mjs";\nconst FAR ='],
  ...["snapshot", "patch", "log"].map((part) => [`...COMMANDS.${part}`, `...PARTS.${part}, ...COMMANDS.${part}`]),
]);
patch("../ac7ca0e9/scenarios/pages.mjs", [
  ["function requireFormat(storage)", "function requireFormat(storage, expected)"],
  ["format !== 8", "format !== expected"],
  ["requireFormat(host.storage(name))", 'requireFormat(host.storage(name), name === "sessions" ? 8 : 10)'],
]);
await load(
  patch("../ac7ca0e9/make/new-stores.mjs", [
    ['from "../../../js/', `from "${new URL("../../../js/", import.meta.url)}`],
    ["./reuse.mjs", import.meta.resolve("./reuse.mjs")],
  ]),
);

const scenario = (name) => fixture("7b237e98/scenarios", `${name}.mjs`);
const save = (path, value) => writeFileSync(output(path), `${JSON.stringify(value, null, 2)}\n`);

function create(name, ...args) {
  rmSync(output(`stores/${name}`), { recursive: true, force: true });
  return callIn("Node", scenario(name), "create", output(`stores/${name}`), ...args);
}

await create("server", cli, await freePort());
save("recorded.json", { ...readJson(output("recorded.json")), libraries: await create("libraries") });
save("stores/alarm.json", await withWorker(scenario("alarm"), {}, (request) => request("/create", {})));
