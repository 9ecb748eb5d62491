// The scripts load in a fresh clone, and install nothing on the system without consent.
import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { cpSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { pathToFileURL } from "node:url";
import { buildSync } from "esbuild";
import { root } from "../../scripts/shell.mjs";
import { testFiles } from "../../scripts/tiers.mjs";

test("no npm script imports a package before it can install it", () => {
  const { scripts } = JSON.parse(readFileSync(join(root, "package.json"), "utf8"));
  const files = new Set(Object.values(scripts).map((command) => command.split(" ")[1]));
  const { metafile } = buildSync({
    entryPoints: [...files],
    absWorkingDir: root,
    bundle: true,
    format: "esm",
    platform: "node",
    packages: "external",
    metafile: true,
    write: false,
    outdir: "unused",
  });
  for (const file of files) {
    for (const { path, kind, external } of metafile.inputs[file].imports) {
      if (kind !== "import-statement" || path.startsWith("node:")) continue;
      assert.ok(!external && !path.startsWith("dist/"), `${file} imports ${path}`);
      files.add(path);
    }
  }
});

test("the modules that read TOML load without node_modules", async (t) => {
  const clone = mkdtempSync(join(tmpdir(), "cachelet-clone-"));
  t.after(() => rmSync(clone, { recursive: true }));
  cpSync(join(root, "scripts"), join(clone, "scripts"), { recursive: true, filter: (path) => !path.endsWith("docs") });
  for (const name of ["build", "fuzz", "needs"]) await import(pathToFileURL(join(clone, `scripts/${name}.mjs`)));
});

test("npm test needs only Node and Rust", () => {
  assert.deepEqual(
    testFiles().filter(({ tier, needs }) => ["check", "core"].includes(tier) && needs.length > 0),
    [],
  );
});

for (const [name, env, installs] of [
  ["apt-get does not run when nobody can be asked", {}, false],
  ["apt-get runs without asking in CI", { CI: "true" }, true],
  ["CACHELET_NO_INSTALL also applies in CI", { CI: "true", CACHELET_NO_INSTALL: "1" }, false],
]) {
  test(name, (t) => {
    const bin = mkdtempSync(join(tmpdir(), "cachelet-apt-"));
    t.after(() => rmSync(bin, { recursive: true }));
    for (const mock of ["apt-get", "apt-get.exe", "sudo", "sudo.exe"])
      writeFileSync(join(bin, mock), "", { mode: 0o755 });
    // Windows cannot start a script as a program, so this replaces spawn().
    const source = `
      const { spawn } = child_process;
      child_process.spawn = () => {
        fs.writeFileSync(${JSON.stringify(join(bin, "called"))}, "");
        return spawn(process.execPath, ["--version"]);
      };
      require("node:module").syncBuiltinESMExports();
      import("./scripts/needs.mjs").then(({ provide }) => provide(["lua", "chromedriver"]));`;
    const { stderr } = spawnSync(process.execPath, ["--eval", source], {
      cwd: root,
      env: { ...env, PATH: bin },
      encoding: "utf8",
    });
    assert.equal(existsSync(join(bin, "called")), installs);
    assert.match(stderr, /install(?:ing)? lua5\.1 chromium-driver/);
  });
}
