// Runs many seeds, and groups their failures by kind. The first failure of each kind is shrunk and printed.
//
//   node tests/simulator/main.mjs --first 1000 --minutes 60     new seeds for an hour
//   node tests/simulator/main.mjs --first 1000 --count 200
//   node tests/simulator/main.mjs --seed 1017                   replay one seed
//
// --shrink SECONDS bounds the time for shrinking each failure. --kind TEXT reports only the failures whose kind
// contains the text. --verbose prints the settings and the duration of each seed.
import { parseArgs } from "node:util";
import { describeFailure, describeSettings, shrink } from "./shrink.mjs";
import { Supervisor } from "./supervisor.mjs";

const numbers = ["seed", "first", "count", "minutes", "shrink"];
const options = {
  ...Object.fromEntries(numbers.map((name) => [name, { type: "string" }])),
  kind: { type: "string" },
  verbose: { type: "boolean" },
};
const { values } = parseArgs({ options });
for (const name of numbers)
  if (name in values && !(Number(values[name]) >= 0)) throw new RangeError(`--${name} must be a number`);

const first = Number(values.seed ?? values.first ?? 1);
const count = Number(values.count ?? (values.seed ? 1 : values.minutes ? Infinity : 100));
const deadline = Number(values.minutes ?? Infinity) * 60_000;
const shrinkMs = Number(values.shrink ?? (values.seed ? 60 : 15)) * 1000;

const supervisor = new Supervisor();
const seedsByKind = new Map();
const totals = {};
let seed = first;
try {
  for (; seed < first + count && performance.now() < deadline; seed++) {
    const plan = await supervisor.plan(seed);
    const started = performance.now();
    const { failures, statistics } = await supervisor.run(plan);
    if (values.verbose)
      console.log(`seed ${seed}, ${Math.round(performance.now() - started)} ms: ${describeSettings(plan.settings)}`);
    for (const [name, amount] of Object.entries(statistics)) totals[name] = (totals[name] ?? 0) + amount;
    for (const failure of failures.filter(({ kind }) => kind.includes(values.kind ?? ""))) {
      const seeds = seedsByKind.get(failure.kind) ?? [];
      seedsByKind.set(failure.kind, [...seeds, seed]);
      if (seeds.length === 0) console.log(`${describeFailure(await shrink(supervisor, plan, failure, shrinkMs))}\n`);
    }
  }
} finally {
  await supervisor.stop();
}

const counters = Object.entries(totals).filter(([name]) => !name.startsWith("command "));
console.log(`Seeds ${first} to ${seed - 1} in ${Math.round(performance.now() / 1000)} s`);
console.log(counters.map(([name, amount]) => `${name}: ${amount}`).join(", "));
for (const [kind, seeds] of [...seedsByKind].sort())
  console.log(`${seeds.length} × ${kind} (seeds ${seeds.slice(0, 8).join(", ")})`);
console.log(`${new Set([...seedsByKind.values()].flat()).size} seeds failed`);
process.exitCode = seedsByKind.size > 0 ? 1 : 0;
