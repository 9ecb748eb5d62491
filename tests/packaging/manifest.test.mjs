// Checks the packed package with publint and "Are the types wrong?" (attw).
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { root } from "../../scripts/shell.mjs";
import { installed } from "../js/package.mjs";

const folder = installed();
const tarball = join(
  folder,
  readdirSync(folder).find((file) => file.endsWith(".tgz")),
);

/** Entry points for browsers, Deno and Workers, which have no require(). */
const ESM_ONLY = ["tabs", "slim/tabs", "deno", "durable-object", "durable-object/client", "engine.wasm"];

/** attw does not expand the wildcard in `./storage/*`. */
const stores = readdirSync(join(root, "dist/storage"))
  .filter((file) => file.endsWith(".js"))
  .map((file) => `storage/${file.slice(0, -".js".length)}`);

function passes(tool, ...args) {
  const { status, stdout, stderr } = spawnSync(join(root, "node_modules/.bin", tool), args, { encoding: "utf8" });
  assert.ok(status === 0, stdout + stderr);
}

test("publint has no errors or warnings", () => passes("publint", "run", tarball, "--strict"));

test("types resolve with import and require", () =>
  passes(
    "attw",
    tarball,
    "--profile",
    "node16",
    "--include-entrypoints",
    ...stores,
    "--exclude-entrypoints",
    ...ESM_ONLY,
  ));

test("types of the ESM-only entry points resolve with import", () =>
  passes("attw", tarball, "--profile", "esm-only", "--entrypoints", ...ESM_ONLY));

/** Entry points that are for servers, and so need no alias. */
const NOT_FOR_PAGES = /^\.\/(?:server|http|remote|hono|next|ioredis|node-redis|intercept|deno|durable-object)\b/;

// Parcel ignores `exports` by default, and reads `browser` and `alias` instead.
test("`browser` and `alias` match the exports for browsers", () => {
  const { exports, browser, alias } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const expected = Object.entries(exports)
    .filter(([name, target]) => target?.default && !NOT_FOR_PAGES.test(name))
    .map(([name, target]) => [name, (target.browser ?? target).default.replace("*", () => "$1")]);
  assert.deepEqual({ ".": browser, ...alias }, Object.fromEntries(expected));
});
