// The manual's Wrangler configurations give Previews every Durable Object binding, and none of the production objects.
import assert from "node:assert/strict";
import { globSync, readFileSync } from "node:fs";
import { test } from "node:test";

const configurations = globSync(["README.md", "docs/*.md"]).flatMap((page) =>
  [...readFileSync(page, "utf8").matchAll(/^```jsonc.*\n([^`]*"main"[^`]*"durable_objects"[^`]*)^```/gm)].map(
    ([, text]) => ({ page, config: JSON.parse(text.replace(/^\s*\/\/.*/gm, "")) }),
  ),
);

test("each binding has a counterpart under previews, in another Worker if it names one", () => {
  assert.ok(configurations.some(({ config }) => config.durable_objects.bindings[0].script_name));
  for (const { page, config } of configurations) {
    const expected = config.durable_objects.bindings.map((binding) =>
      binding.script_name ? { ...binding, script_name: `${binding.script_name}-preview` } : binding,
    );
    assert.deepEqual(config.previews?.durable_objects.bindings, expected, page);
  }
});
