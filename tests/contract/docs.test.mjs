// Checks the tables in docs/client-support.md against expectations.mjs. With --write, updates them.
import assert from "node:assert/strict";
import { readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { CLIENTS, EVENTS, expectation, unsupported } from "./expectations.mjs";
import "./features/node.mjs";
import { FEATURES } from "./registry.mjs";

const PAGE = new URL("../../docs/client-support.md", import.meta.url);
const START = "<!-- Generated from tests/contract/expectations.mjs -->\n";

const capitalize = (text) => text[0].toUpperCase() + text.slice(1);
const row = (cells) => `| ${cells.join(" | ")} |`;

function section([name, client]) {
  const events = EVENTS.filter((event) => typeof client[event] !== "string");
  const features = Object.keys(FEATURES).filter((feature) => !unsupported(name, feature));
  const cell = (feature, event) =>
    expectation(name, feature, event)
      .errors.map((error) => `\`${error}\``)
      .join(", ") || "Works";
  // Features with the same outcomes share a row.
  const rows = new Map();
  for (const feature of features) {
    const cells = events.map((event) => cell(feature, event)).join(" | ");
    rows.set(cells, [...(rows.get(cells) ?? []), FEATURES[feature].title]);
  }
  const reasons = [
    ...Object.keys(FEATURES)
      .filter((feature) => !features.includes(feature))
      .map((feature) => [FEATURES[feature].title, unsupported(name, feature)]),
    ...EVENTS.filter((event) => !events.includes(event)).map((event) => [capitalize(event), client[event]]),
  ];
  return [
    `## ${client.title}`,
    "",
    row([client.api, ...events.map((event) => (event === "none" ? "No event" : capitalize(event)))]),
    row(["---", ...events.map(() => "---")]),
    ...[...rows].map(([cells, titles]) => row([titles.join(", "), cells])),
    "",
    "Not applicable:",
    "",
    ...reasons.map(([subject, reason]) => `- ${subject}: ${reason}.`),
  ].join("\n");
}

const page = readFileSync(PAGE, "utf8");
const expected = `${page.split(START)[0]}${START}\n${Object.entries(CLIENTS).map(section).join("\n\n")}\n`;

if (process.argv.includes("--write")) writeFileSync(PAGE, expected);
else
  test("docs/client-support.md is up to date (node tests/contract/docs.test.mjs --write)", () =>
    assert.equal(page, expected));
