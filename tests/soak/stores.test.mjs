// `npm run soak [-- store ...] [--minutes N] [--seed N]`: writes to each kind of store for so long, side by side, while its program is killed,
// its disk is full and its data is cleared at moments that the seed decides; ten minutes by default. What was acknowledged has to be there.
// Prints how often that was put to the test and what was lost, and exits with 1 where something was wrong.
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

/** Soaks one store in a process of its own; what came of it. */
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
