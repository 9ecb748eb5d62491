// Shortens a failing plan, and prints it.
import { MB } from "../memory/support/values.mjs";
import { declarationOf } from "./commands.mjs";

/** Settings that a failure may not depend on. */
const SIMPLER_SETTINGS = [
  { replicaLimit: null },
  { store: "none" },
  { config: {} },
  { maxmemory: 0 },
  { policy: "noeviction" },
  { memoryLimit: 0 },
];

const isPossible = ({ settings, steps }) =>
  (!settings.maxstorage || (settings.store !== "none" && settings.memoryLimit > 0)) &&
  steps.every(({ kind }) =>
    kind === "replica" ? settings.replicaLimit !== null : !/^(?:restart|save)$/.test(kind) || settings.store !== "none",
  );

/** Smaller versions of a step. */
function simplerSteps(step) {
  if (step.kind === "request" && step.commands.length > 1)
    return step.commands.map((_, at) => ({ ...step, commands: step.commands.toSpliced(at, 1) }));
  if (step.during) return step.during.map((_, at) => ({ ...step, during: step.during.toSpliced(at, 1) }));
  const smaller = step.count > 1 ? [16, 2].map((divisor) => ({ ...step, count: Math.ceil(step.count / divisor) })) : [];
  return step.ttl ? [{ ...step, ttl: 0 }, ...smaller] : smaller;
}

/** Removes steps and settings while the same kind of failure remains, for about `budgetMs`. */
export async function shrink(supervisor, plan, failure, budgetMs) {
  const deadline = performance.now() + budgetMs;
  const upTo = ({ settings, steps }, { index }) => ({ settings, steps: steps.slice(0, index + 1) });
  let best = { plan: upTo(plan, failure), failure };
  const hasTime = () => performance.now() < deadline && failure.kind !== "hang";
  async function attempt(changes) {
    const candidate = { ...best.plan, ...changes };
    if (!hasTime() || !isPossible(candidate)) return false;
    const again = (await supervisor.run(candidate)).failures.find(({ kind }) => kind === failure.kind);
    if (!again) return false;
    best = { plan: upTo(candidate, again), failure: again };
    return true;
  }
  const without = (drops) => ({
    steps: best.plan.steps.filter((step, at, all) => at === all.length - 1 || !drops(step, at)),
  });
  // Most failures involve only the keys of the last step, and few kinds of steps.
  const keysOf = (step) => JSON.stringify(step).match(/\b(?:[a-z]|zl)\d\b/g) ?? [];
  const keys = keysOf(best.plan.steps.at(-1) ?? {});
  if (keys.length > 0)
    await attempt(without((step) => keysOf(step).length > 0 && !keysOf(step).some((key) => keys.includes(key))));
  // Later attempts are much faster without Redis and without reads.
  await attempt({ settings: { ...best.plan.settings, reference: null } });
  const isRead = ({ commands }) => commands?.every((argv) => !declarationOf(argv).flags.includes("write"));
  await attempt(without(isRead));
  for (const kind of new Set(best.plan.steps.map((step) => step.kind)))
    await attempt(without((step) => step.kind === kind));
  for (let size = best.plan.steps.length >> 1; size >= 1; size >>= 1) {
    for (let from = 0; from < best.plan.steps.length - 1 && hasTime();)
      if (!(await attempt(without((_, at) => at >= from && at < from + size)))) from += size;
  }
  for (const change of SIMPLER_SETTINGS) await attempt({ settings: { ...best.plan.settings, ...change } });
  for (let at = 0; at < best.plan.steps.length; at++) {
    for (const step of simplerSteps(best.plan.steps[at])) {
      if (!(await attempt({ steps: best.plan.steps.with(at, step) }))) continue;
      at--;
      break;
    }
  }
  return best;
}

const quote = (arg) =>
  /^[!#-~]+$/.test(arg) && arg.length < 80
    ? arg
    : JSON.stringify(arg.length < 80 ? arg : `${arg.slice(0, 10)}… (${arg.length} bytes)`);

const describeValue = (value) => (value?.constructor === Object ? JSON.stringify(value) : value);

function describeStep({ kind, ...step }) {
  if (kind !== "request")
    return `(${kind} ${Object.entries(step)
      .map(
        ([name, value]) =>
          `${name}=${name === "during" ? `[${value.map(describeStep).join(", ")}]` : describeValue(value)}`,
      )
      .join(" ")})`;
  const commands = step.commands.map((argv) => argv.map(quote).join(" ")).join("; ");
  return step.form === "plain" ? commands : `${step.form.toUpperCase()} { ${commands} }`;
}

export function describeSettings({ seed: _, config, ...settings }) {
  const show = (value) => (value >= MB ? `${value / MB} MB` : value);
  return Object.entries({ ...settings, ...config })
    .map(([name, value]) => `${name} ${show(value) || (value === 0 ? 0 : "none")}`)
    .join(", ");
}

/** The report of a failure: its seed, its settings and the steps that lead to it. */
export function describeFailure({ plan, failure }) {
  const lines = [describeSettings(plan.settings), ...plan.steps.map(describeStep), `=> ${failure.message}`];
  return `seed ${plan.settings.seed}: ${failure.kind}\n${lines.join("\n").replace(/^/gm, "    ")}`;
}
