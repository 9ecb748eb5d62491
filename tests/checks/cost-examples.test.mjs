// The totals in docs/costs.md follow from their calculations, and the README shows the same totals.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { runInNewContext } from "node:vm";
import { parseTables } from "../../scripts/docs/markdown.mjs";

/** @param {string} path */
const tablesOf = (path) => parseTables(readFileSync(path, "utf8").replaceAll("\r\n", "\n"));

/** @param {string} sum such as `(5 − 1) × $0.15` */
const dollars = (sum) => runInNewContext(sum.replaceAll("$", "").replaceAll("−", "-").replaceAll("×", "*")).toFixed(2);

const examples = tablesOf("docs/costs.md").filter(({ columns }) => columns.includes("Calculation"));

test("each total is the result of its calculation", () => {
  assert.ok(examples.length > 0);
  for (const [, calculation, total] of examples.flatMap(({ rows }) => rows))
    assert.equal(dollars(calculation), dollars(total), calculation);
});

test("the rate limiter's calculation uses the measured rows per decision", () => {
  const measured = tablesOf("docs/benchmarks.md").find(({ heading }) => heading === "Rate limiter");
  const rows = Number(measured.rows[0][measured.columns.indexOf("Rows written")]);
  const [, calculation] = examples.find(({ heading }) => heading === "Rate limiter").rows[0];
  assert.ok(calculation.includes(`100 × ${rows.toFixed(2)} `), `${calculation} does not use ${rows}`);
});

test("the README shows the totals of each example", () => {
  const { columns, rows } = tablesOf("README.md").find((table) => table.columns[0] === "Workload");
  assert.deepEqual(
    rows.map(([workload, ...totals]) => [workload.split(":")[0], totals.map((total, i) => [columns[i + 1], total])]),
    examples.map((example) => [example.heading, example.rows.map(([service, , total]) => [service, total])]),
  );
});
