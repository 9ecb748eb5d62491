// Replaces the contents of a data directory in a way that survives a crash.
//
//   .conversion/new/        the new contents, while they are written
//   .conversion/plan.json   the renames that put them in place. Once it exists, every start completes them
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { encode } from "../../resp/text.js";
import { files } from "../../storage/files.js";
import { flushDirectory, replaceFile } from "../../server/replace-file.js";

export type Rename = [from: string, to: string];

const workspace = (root: string): string => join(root, ".conversion");
const planFile = (root: string): string => join(workspace(root), "plan.json");

/** Creates the directory for the new contents. The caller must hold the lock of `root`. */
export function beginSwap(root: string): string {
  const staging = join(workspace(root), "new");
  mkdirSync(staging, { recursive: true });
  return staging;
}

/** Carries out the renames in order. No target may exist, unless an earlier rename moves it away. */
export function commitSwap(root: string, renames: readonly Rename[]): void {
  // Relative paths stay valid if the directory is copied or mounted elsewhere.
  replaceFile(
    planFile(root),
    encode(JSON.stringify(renames.map((paths) => paths.map((path) => relative(root, path))))),
  );
  flushDirectory(root);
  applyPlan(root);
}

/** Discards the new contents, unless they were committed. */
export function abandonSwap(root: string): void {
  if (!existsSync(planFile(root))) rmSync(workspace(root), { recursive: true, force: true });
}

/** Completes or discards what a killed process has left. Returns true if it completed a swap. */
export function finishSwap(root: string): boolean {
  if (!existsSync(workspace(root))) return false;
  const lock = files(root).open();
  try {
    const isCommitted = existsSync(planFile(root));
    if (isCommitted) applyPlan(root);
    else abandonSwap(root);
    return isCommitted;
  } finally {
    void lock.close();
  }
}

function applyPlan(root: string): void {
  const plan = JSON.parse(readFileSync(planFile(root), "utf8")) as Rename[];
  const changed = new Set<string>();
  for (const paths of plan) {
    const [from, to] = paths.map((path) => resolve(root, path)) as Rename;
    changed.add(dirname(from)).add(dirname(to));
    // It was done before the crash.
    if (existsSync(to)) continue;
    mkdirSync(dirname(to), { recursive: true });
    renameSync(from, to);
  }
  changed.forEach(flushDirectory);
  rmSync(planFile(root));
  abandonSwap(root);
}
