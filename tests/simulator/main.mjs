// Runs many seeds, and groups their failures by kind. The first failure of each kind is shrunk, printed and saved.
//
//   node tests/simulator/main.mjs --first 1000 --minutes 60      new seeds for an hour
//   node tests/simulator/main.mjs --first 1000 --count 200
//   node tests/simulator/main.mjs --seed 1017                    one seed
//   node tests/simulator/main.mjs --plan target/simulator/…      a saved plan, which may be edited
//
//   --shrink SECONDS   the time for shrinking each failure
//   --kind TEXT        report only failures whose kind contains this text
//   --maxstorage       enable `maxstorage` for every seed, which changes its plan
//   --verbose          print the settings, the duration and the executed commands of each seed
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { root } from "../../scripts/shell.mjs";
import { describeFailure, describeSettings, shrink } from "./shrink.mjs";
import { Supervisor } from "./supervisor.mjs";

const NUMBERS = ["seed", "first", "count", "minutes", "shrink"];
const strings = [...NUMBERS, "kind", "plan"].map((name) => [name, { type: "string" }]);
const { values } = parseArgs({
  options: { ...Object.fromEntries(strings), verbose: { type: "boolean" }, maxstorage: { type: "boolean" } },
});
for (const name of NUMBERS)
  if (name in values && !(Number(values[name]) >= 0)) throw new RangeError(`--${name} must be a number`);

const saved = values.plan && JSON.parse(readFileSync(values.plan, "utf8"));
const first = Number(saved?.settings.seed ?? values.seed ?? values.first ?? 1);
const count = saved || values.seed ? 1 : Number(values.count ?? (values.minutes ? Infinity : 100));
const deadline = Number(values.minutes ?? Infinity) * 60_000;
const shrinkMs = Number(values.shrink ?? (count === 1 ? 30 : 10)) * 1000;

function save({ plan, failure }) {
  const directory = join(root, "target/simulator");
  const path = join(directory, `${plan.settings.seed}-${failure.kind.replace(/\W+/g, "-").slice(0, 60)}.json`);
  mkdirSync(directory, { recursive: true });
  writeFileSync(path, JSON.stringify(plan).replaceAll('{"kind"', '\n{"kind"'));
  return path;
}

const supervisor = new Supervisor();
const seedsByKind = new Map();
const totals = {};
let seed = first;
try {
  for (; seed < first + count && performance.now() < deadline; seed++) {
    const plan = saved ?? (await supervisor.plan(seed, values.maxstorage));
    const started = performance.now();
    const { failures, statistics } = await supervisor.run(plan);
    if (values.verbose) {
      console.log(`seed ${seed}, ${Math.round(performance.now() - started)} ms: ${describeSettings(plan.settings)}`);
      const commands = Object.keys(statistics).flatMap((name) => /^command (.*)/.exec(name)?.[1] ?? []);
      console.log(`    ${commands.sort().join(" ")}`);
    }
    for (const [name, amount] of Object.entries(statistics)) totals[name] = (totals[name] ?? 0) + amount;
    for (const failure of failures.filter(({ kind }) => kind.includes(values.kind ?? ""))) {
      const seeds = seedsByKind.get(failure.kind) ?? [];
      seedsByKind.set(failure.kind, [...seeds, seed]);
      if (seeds.length > 0) continue;
      const shortest = await shrink(supervisor, plan, failure, shrinkMs);
      console.log(`${describeFailure(shortest)}\n    --plan ${save(shortest)}\n`);
    }
  }
} finally {
  await supervisor.stop();
}

const counters = Object.entries(totals).filter(([name]) => !name.startsWith("command "));
console.log(`Seeds ${first} to ${seed - 1} in ${Math.round(performance.now() / 1000)} s`);
console.log(counters.map(([name, amount]) => `${name}: ${amount}`).join(", "));
for (const kind of [...seedsByKind.keys()].sort()) {
  const seeds = seedsByKind.get(kind);
  console.log(`${seeds.length} × ${kind} (seeds ${seeds.slice(0, 8).join(", ")})`);
}
console.log(`${new Set([...seedsByKind.values()].flat()).size} seeds failed`);
process.exitCode = seedsByKind.size > 0 ? 1 : 0;
