// `npm run soak [-- store ...] [--minutes N] [--seed N]` writes to each kind of store concurrently, for ten minutes by
// default. At times chosen by the seed, the process is killed, its disk is filled or its data is cleared. No
// acknowledged write may be lost. Prints the numbers of faults and of lost writes, and exits with 1 on any problem.
// needs: chromium
import { spawn } from "node:child_process";
import process from "node:process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { KINDS } from "./kinds.mjs";

const args = process.argv.slice(2).filter((arg) => arg !== "--");
const option = (name, standard) => {
  const at = args.indexOf(name);
  if (at < 0) return standard;
  const [, value] = args.splice(at, 2);
  if (!(Number(value) >= 0)) {
    console.error(`${name} takes a number`);
    process.exit(2);
  }
  return Number(value);
};
const minutes = option("--minutes", 10);
const seed = option("--seed", 1);
const unknown = args.filter((name) => !KINDS.includes(name));
if (unknown.length > 0) {
  console.error(`no such store: ${unknown.join(", ")}; there are ${KINDS.join(", ")}`);
  process.exit(2);
}

/** Runs the soak test of one store in its own process, and returns the result. */
async function soaked(kind) {
  const child = spawn(
    process.execPath,
    [
      fileURLToPath(new URL("store.mjs", import.meta.url)),
      kind,
      String(minutes * 60),
      String(seed + KINDS.indexOf(kind)),
    ],
    { stdio: ["ignore", "pipe", "inherit"] },
  );
  const ended = new Promise((done) => child.once("close", (code, signal) => done(signal ?? code)));
  let result;
  for await (const line of createInterface({ input: child.stdout })) {
    if (line.startsWith("{")) result = JSON.parse(line);
    else console.log(line);
  }
  const how = await ended;
  return result ?? { kind, found: [`the soak itself ended with ${how}`] };
}

console.log(`seed ${seed}, ${minutes} minutes`);
const results = await Promise.all((args.length > 0 ? args : KINDS).map(soaked));
const columns = ["kills", "closes", "full", "cleared", "deleted", "snapshots", "acknowledged", "refused", "lost"];
const row = (cells) =>
  console.log(
    cells.map((cell, index) => (index === 0 ? String(cell).padEnd(15) : String(cell ?? "-").padStart(13))).join(""),
  );
console.log("\ndeleted: by Chromium, which found its files damaged after it was killed, and said so\n");
row(["store", ...columns, "found"]);
for (const result of results) row([result.kind, ...columns.map((name) => result[name]), result.found.length]);
for (const { kind, found } of results) for (const what of found) console.log(`${kind}, ${what}`);
process.exitCode = results.some(({ found }) => found.length > 0) ? 1 : 0;
