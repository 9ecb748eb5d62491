// Type-checks the programs of a release against the declarations of the package under test.
import { spawnSync } from "node:child_process";
import { readdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { root } from "../../../scripts/shell.mjs";
import { fixture } from "./workspace.mjs";

const STRICT = {
  noEmit: true,
  strict: true,
  target: "ES2022",
  lib: ["ES2022", "ESNext.Disposable", "DOM", "DOM.Iterable", "DOM.AsyncIterable"],
  types: [],
  skipLibCheck: true,
};
const bundler = (condition) => ({ module: "ESNext", moduleResolution: "Bundler", customConditions: [condition] });

export const PLATFORMS = {
  node: { module: "NodeNext", moduleResolution: "NodeNext", types: ["node"] },
  workerd: { ...bundler("workerd"), types: ["@cloudflare/workers-types"], lib: ["ES2022", "ESNext.Disposable"] },
  browser: bundler("browser"),
};

const platformOf = (file) =>
  /workerd?\.ts$/.test(file) ? "workerd" : file.endsWith("browser.ts") ? "browser" : "node";

/** Returns the compiler's errors. */
export function compile(release, platform) {
  const cwd = fixture(release, "programs");
  const files = readdirSync(cwd).filter((file) => /\.c?ts$/.test(file) && platformOf(file) === platform);
  const config = `tsconfig-${platform}.json`;
  writeFileSync(join(cwd, config), JSON.stringify({ compilerOptions: { ...STRICT, ...PLATFORMS[platform] }, files }));
  const args = [join(root, "node_modules/typescript/bin/tsc"), "--project", config];
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { cwd, encoding: "utf8" });
  if (status === 0) return [];
  return ((stdout + stderr).trim() || `tsc exited with ${status}`).split("\n").map((line) => line.slice(0, 400));
}
